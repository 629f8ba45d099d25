# Command lines: the parser, --help and the manual page.
add_executable(flags_test checks_test.cc help_test.cc man_page_test.cc parse_test.cc)
target_link_libraries(flags_test PRIVATE fanmill_flags GTest::gmock GTest::gtest_main)
add_test(NAME flags_test COMMAND flags_test)
