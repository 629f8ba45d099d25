# Processes and signals.
add_executable(os_test held_process_test.cc own_directory_test.cc person_test.cc poller_test.cc process_test.cc)
target_link_libraries(os_test PRIVATE fanmill_daemon GTest::gmock GTest::gtest_main)
add_test(NAME os_test COMMAND os_test)
