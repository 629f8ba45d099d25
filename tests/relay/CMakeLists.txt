# The relay's decisions, and its devices between real processes.
add_executable(relay_test endpoints_test.cc gate_test.cc)
target_link_libraries(relay_test PRIVATE relay_core GTest::gmock GTest::gtest_main)
add_test(NAME relay_test COMMAND relay_test)

if(real_clusters)
  foreach(name access devices networks restart)
    add_test(NAME relay_${name}_test COMMAND /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py)
    set_tests_properties(relay_${name}_test PROPERTIES TIMEOUT 300 LABELS cluster SKIP_RETURN_CODE 77
                         ENVIRONMENT FANMILL_BUILD=${PROJECT_BINARY_DIR})
  endforeach()
endif()
