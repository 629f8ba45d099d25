# The timing report of schedules whose every second is known.
add_executable(report_test findings_test.cc sharing_test.cc links_test.cc
  timing_report_test.cc usage_test.cc)
target_link_libraries(report_test PRIVATE fanmill_report nlohmann_json::nlohmann_json GTest::gmock
  GTest::gtest_main)
add_test(NAME report_test COMMAND report_test)
