# The report page.
add_executable(page_test html_test.cc)
target_link_libraries(page_test PRIVATE fanmill_page GTest::gmock GTest::gtest_main)
add_test(NAME page_test COMMAND page_test)
