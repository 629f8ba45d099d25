# The file, the graph and the reuse of a pipeline, with `plan` and `run`.
add_executable(pipeline_graph_test costs_test.cc graph_test.cc head_start_test.cc outcome_test.cc rule_test.cc)
target_link_libraries(pipeline_graph_test PRIVATE fanmill_pipeline_driver GTest::gtest_main)
add_test(NAME pipeline_graph_test COMMAND pipeline_graph_test)

# These need no daemons, so they also run the driver and the worker's files under the sanitizers.
set(names options report reuse run temporary user_files)
if(NOT FANMILL_SANITIZE)
  list(APPEND names bad_input file plan software)
endif()
foreach(name IN LISTS names)
  add_test(NAME pipeline_${name}_test COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py)
  set_tests_properties(pipeline_${name}_test PROPERTIES TIMEOUT 900 LABELS cluster
                       ENVIRONMENT FANMILL_BUILD=${PROJECT_BINARY_DIR})
endforeach()
