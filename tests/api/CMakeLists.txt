# The public C++ client against real clusters.
add_executable(client_test client_test.cc software_test.cc ticket_test.cc transfers_test.cc)
target_link_libraries(client_test PRIVATE fanmill::client local_cluster GTest::gmock GTest::gtest_main)
add_dependencies(client_test fanmill fanmill-controller fanmill-ventilator fanmill-sink fanmill-worker fanmill-relay)
add_cluster_test(client_test)
