# Error lines, and the causes that the sink's groups of failures become.
add_executable(details_test causes_test.cc error_line_test.cc)
target_link_libraries(details_test PRIVATE fanmill_details GTest::gmock GTest::gtest_main)
add_test(NAME details_test COMMAND details_test)
