# Real sockets on loopback, at free ports.
add_executable(net_test address_test.cc hub_test.cc keys_test.cc lanes_test.cc line_test.cc
  listener_test.cc loop_test.cc pace_test.cc people_test.cc roles_test.cc sockets_test.cc stranger_test.cc
  store_link_test.cc trace_test.cc ../core/sample_messages.cc)
target_link_libraries(net_test PRIVATE fanmill_journal fanmill_net fanmill_transfer GTest::gmock GTest::gtest_main)
add_test(NAME net_test COMMAND net_test)
