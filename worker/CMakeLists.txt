add_subdirectory(process)
add_subdirectory(tool)
add_subdirectory(software)
add_subdirectory(gang)
add_subdirectory(exec)
add_subdirectory(peers)
add_subdirectory(files)

# The worker's side of the protocol: decides what runs, never runs it.
add_library(worker_core STATIC batch_loads.cc batch_table.cc cpu_pool.cc held_chunks.cc lane.cc leaving.cc live_output.cc
  output_transfer.cc resource_pool.cc result_flow.cc result_packer.cc result_spool.cc session.cc slot_account.cc slot_account_waits.cc
  slot_schedule.cc tally.cc task_flow.cc)
target_link_libraries(worker_core PUBLIC fanmill_core PRIVATE fanmill_command fanmill_details)

add_executable(fanmill-worker main.cc confinement_flags.cc death_report.cc find_controller.cc handler_flags.cc offer_flags.cc
  prune_cache.cc worker_flags.cc)
target_link_libraries(fanmill-worker PRIVATE worker_core worker_files worker_gang fanmill_daemon fanmill_version guarded_accept)
fanmill_man_pages(fanmill-worker)
fanmill_warm(fanmill-worker)
