# What the dashboard makes of samples and requests, and the command beside a real cluster.
add_executable(dashboard_test forecast_test.cc requests_test.cc watch_test.cc)
target_link_libraries(dashboard_test PRIVATE fanmill_dashboard nlohmann_json::nlohmann_json GTest::gmock
  GTest::gtest_main)
add_pure_test(dashboard_test dashboard_test)
# With a sanitizer and without optimisation, the tests of the forecast take minutes.
if(FANMILL_SANITIZE)
  set_target_properties(fanmill_dashboard PROPERTIES FANMILL_HEAT hot)
endif()

if(real_clusters)
  add_python_tests()
endif()
