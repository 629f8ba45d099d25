# The start of a daemon.
add_executable(daemon_test daemon_test.cc log_file_test.cc own_cluster_test.cc)
target_link_libraries(daemon_test PRIVATE fanmill_daemon GTest::gmock GTest::gtest_main)
add_test(NAME daemon_test COMMAND daemon_test)
