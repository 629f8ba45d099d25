# The person's command and the client library under it.
add_executable(cli_test append_queue_test.cc array_range_test.cc batch_options_test.cc
               command_words_test.cc connection_test.cc foreign_options_test.cc line_reader_test.cc
               names_test.cc ordinary_files_test.cc sleep_value_test.cc slot_count_test.cc
               table_header_test.cc task_source_test.cc wait_kind_test.cc why_joining_test.cc
               run_times_test.cc sharing_options_test.cc
               batch_table_test.cc block_source_test.cc)
target_link_libraries(cli_test PRIVATE fanmill_cli_batch fanmill_run nlohmann_json::nlohmann_json
                      GTest::gmock GTest::gtest_main)
add_test(NAME cli_test COMMAND cli_test)

# What becomes of the tasks' outputs.
add_executable(outputs_test output/failures_test.cc output/in_order_test.cc output/joblog_test.cc
  output/json_printer_test.cc output/output_test.cc output/reading_pause_test.cc
  output/result_directory_test.cc output/task_values_test.cc output/task_words_test.cc
  output/text_printer_test.cc)
target_link_libraries(outputs_test PRIVATE fanmill_run nlohmann_json::nlohmann_json GTest::gmock
                      GTest::gtest_main)
add_test(NAME outputs_test COMMAND outputs_test)

# What is told of a batch that goes on, and when it is to be halted.
add_executable(watch_test halt_test.cc outage_test.cc progress_line_test.cc)
target_link_libraries(watch_test PRIVATE fanmill_run GTest::gmock GTest::gtest_main)
add_test(NAME watch_test COMMAND watch_test)

# --help, and what is made of the same definitions.
add_python_test(help_test help_test.py ${PROJECT_BINARY_DIR})
add_python_test(completion_test completion_test.py $<TARGET_FILE:fanmill>)
add_python_test(man_page_test man_page_test.py ${PROJECT_BINARY_DIR})

# As long as lib/net/libzmq_on_demand.cc has all that is called.
add_test(NAME starts_without_libzmq COMMAND sh -c "! ldd $<TARGET_FILE:fanmill> | grep libzmq")

if(FANMILL_SANITIZE)
  return()
endif()

# fanmill run, with real tasks.
add_executable(run_test bad_input_test.cc other_tools_test.cc run_test.cc shell_test.cc)
target_link_libraries(run_test PRIVATE local_cluster worker_process GTest::gmock GTest::gtest_main)
add_dependencies(run_test fanmill)
# That disk fills up if other tests slow down the reader of the outputs.
add_cluster_test(run_test MEASURES SmallDisk.TakesLargeOutputs*)

# What becomes of a run that did not end well.
add_executable(kept_run_test kept_run_test.cc)
target_link_libraries(kept_run_test PRIVATE fanmill_run GTest::gmock GTest::gtest_main)
add_test(NAME kept_run_test COMMAND kept_run_test)
add_executable(continue_test continue_output_test.cc continue_test.cc older_run_test.cc)
target_link_libraries(continue_test PRIVATE local_cluster fanmill_journal nlohmann_json::nlohmann_json
                      GTest::gmock GTest::gtest_main)
add_dependencies(continue_test fanmill)
add_cluster_test(continue_test)

# What a person sees of it on a terminal.
add_python_test(terminal_test terminal_test.py ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})

# The same against real clusters.
add_executable(commands_test commands_test.cc demo_test.cc usage_test.cc
  waiting_test.cc whole_cluster_test.cc)
target_link_libraries(commands_test PRIVATE local_cluster GTest::gmock GTest::gtest_main)
add_dependencies(commands_test fanmill fanmill-controller fanmill-ventilator fanmill-sink
  fanmill-worker)
add_cluster_test(commands_test)

# What is promised to those who come from xargs and GNU parallel.
add_python_test(from_parallel_test from_parallel_test.py ${PROJECT_BINARY_DIR})
