# Environments that travel with their tasks. real.sh is a step of .ci/run --full.
add_executable(software_test pack_test.cc relocation_test.cc)
target_link_libraries(software_test PRIVATE worker_files GTest::gmock GTest::gtest_main)
add_test(NAME software_test COMMAND software_test)

if(real_clusters)
  add_test(NAME software_hosts_test COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/hosts_test.py)
  add_test(NAME software_editables_test COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/editables_test.py)
  set_tests_properties(software_hosts_test software_editables_test PROPERTIES TIMEOUT 600 LABELS cluster
                       ENVIRONMENT FANMILL_BUILD=${PROJECT_BINARY_DIR})
endif()
