# The relay's decisions, and its devices between real processes.
add_executable(relay_test endpoints_test.cc gate_test.cc)
target_link_libraries(relay_test PRIVATE relay_core GTest::gmock GTest::gtest_main)
add_test(NAME relay_test COMMAND relay_test)

if(real_clusters)
  add_python_tests()
endif()
