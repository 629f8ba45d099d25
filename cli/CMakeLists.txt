# The verbs of the `fanmill` command. All but main.cc are libraries, for their tests.
add_subdirectory(archive)
add_subdirectory(batch)
add_subdirectory(completion)
add_subdirectory(fleet)
add_subdirectory(local)
add_subdirectory(monitor)
add_subdirectory(people)
add_subdirectory(pipeline)

add_executable(fanmill main.cc)
target_link_libraries(fanmill PRIVATE fanmill_cli_pipeline fanmill_run fanmill_cli_archive fanmill_cli_completion
                      fanmill_cli_monitor fanmill_cli_people fanmill_slurm fanmill_version libzmq_on_demand)
if(absl_archives AND NOT FANMILL_SANITIZE)
  # The loader needs 2 ms to bind the C++ library. libzmq brings one of its own where it is loaded.
  target_link_options(fanmill PRIVATE -static-libstdc++ -static-libgcc)
endif()
fanmill_man_pages(fanmill demo run continue pipeline up add drain down submit exec start cancel pause resume retry shutdown ps list status wait results fetch
  report dashboard doctor logs prune verify keygen invite join leave people revoke trust share usage backup restore restart as-slurm)
add_custom_command(TARGET fanmill POST_BUILD VERBATIM
  COMMAND ${CMAKE_COMMAND} -E create_symlink fanmill $<TARGET_FILE_DIR:fanmill>/fanmill-cancel
  COMMAND fanmill --completion bash > ${PROJECT_BINARY_DIR}/share/completion.bash
  COMMAND fanmill --completion zsh > ${PROJECT_BINARY_DIR}/share/completion.zsh)
fanmill_warm(fanmill)
# Similar functions then lie side by side, so the packages compress better.
target_link_options(fanmill PRIVATE LINKER:--sort-section=name)
