# Environments that travel with their tasks. real.sh is a step of .ci/run --full.
add_executable(software_test pack_test.cc relocation_test.cc)
target_link_libraries(software_test PRIVATE worker_files GTest::gmock GTest::gtest_main)
add_test(NAME software_test COMMAND software_test)

if(real_clusters)
  add_python_tests()
endif()
