# Tools: the contract of docs/reference/tools.md, and the commands that use tools.
add_compile_definitions(FANMILL_PUPPET="${CMAKE_CURRENT_SOURCE_DIR}/puppet.pl")

add_executable(tool_test contract_test.cc tool_grant_test.cc tool_output_test.cc
  idle_files_test.cc)
target_link_libraries(tool_test PRIVATE worker_exec GTest::gmock GTest::gtest_main)
if(NOT real_clusters)
  add_test(NAME tool_test COMMAND tool_test)
  return()
endif()

target_sources(tool_test PRIVATE commands_test.cc)
target_link_libraries(tool_test PRIVATE local_cluster)
add_dependencies(tool_test fanmill fanmill-controller fanmill-ventilator fanmill-sink fanmill-worker)
add_cluster_test(tool_test)
add_python_test(tool_languages_test languages_test.py $<TARGET_FILE:fanmill> ${CMAKE_CXX_COMPILER})
