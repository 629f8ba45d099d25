# Real processes: what the operating system does when tasks and workers die.
find_package(GTest REQUIRED)

add_executable(process_test capture_test.cc descendants_test.cc detection_test.cc guardian_test.cc
  pause_test.cc slot_table_test.cc spawn_test.cc usable_cpus_test.cc)
target_link_libraries(process_test PRIVATE worker_process GTest::gtest_main)
add_test(NAME process_test COMMAND process_test)

add_executable(executor_test clear_slot_test.cc direct_output_test.cc directory_test.cc exec_pause_test.cc
  exec_rest_test.cc exec_test.cc exec_stop_test.cc grant_test.cc late_loop_test.cc live_output_test.cc
  load_estimate_test.cc load_pace_test.cc load_watch_test.cc
  memory_limit_test.cc output_test.cc part_test.cc sleep_test.cc tally_test.cc usage_test.cc usual_times_test.cc)
target_link_libraries(executor_test PRIVATE worker_exec GTest::gtest_main)
add_test(NAME executor_test COMMAND executor_test)

add_executable(worker_test death_report_test.cc worker_main_test.cc
  ${PROJECT_SOURCE_DIR}/worker/death_report.cc)
target_link_libraries(worker_test PRIVATE worker_process fanmill_daemon GTest::gtest_main)
target_compile_definitions(worker_test PRIVATE FANMILL_WORKER="$<TARGET_FILE:fanmill-worker>")
add_dependencies(worker_test fanmill-worker)
add_test(NAME worker_test COMMAND worker_test)
