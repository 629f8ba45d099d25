# The file, the graph and the reuse of a pipeline, with `plan` and `run`.
add_executable(pipeline_graph_test costs_test.cc driver_test.cc graph_test.cc head_start_test.cc outcome_test.cc rule_test.cc)
set_source_files_properties(driver_test.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)  # The others have another WriteFile.
target_link_libraries(pipeline_graph_test PRIVATE fanmill_pipeline_driver GTest::gtest_main)
add_test(NAME pipeline_graph_test COMMAND pipeline_graph_test)

# These need no daemons, so they also run the driver and the worker's files under the sanitizers.
add_python_tests(SANITIZED implied late_values options report reuse run settings temporary user_files TIMEOUT 900)
