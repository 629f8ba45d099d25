# One command on several hosts, which the tests create in namespaces.
add_executable(meeting_test meeting_test.cc)
target_link_libraries(meeting_test PRIVATE worker_gang GTest::gmock GTest::gtest_main)
# real.sh runs the slow test.
add_test(NAME meeting_test COMMAND meeting_test --gtest_filter=-*MostParts)

add_python_tests()
