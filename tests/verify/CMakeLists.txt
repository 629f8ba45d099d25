# The independent reader: its rules on rows made by hand, and on the files of real clusters.
add_executable(verify_test ends_test.cc proving_test.cc row_file_test.cc)
target_link_libraries(verify_test PRIVATE fanmill_verify_files fanmill_transfer nlohmann_json::nlohmann_json
  GTest::gmock GTest::gtest_main)
add_test(NAME verify_test COMMAND verify_test)

if(FANMILL_SANITIZE)
  return()
endif()

# Both readers, this one and the second opinion in Python, on what real clusters left.
add_executable(verify_cluster_test cluster_test.cc ../cluster/batches.cc)
target_link_libraries(verify_cluster_test PRIVATE local_cluster fanmill_client fanmill_verify_files GTest::gmock
  GTest::gtest_main nlohmann_json::nlohmann_json)
target_compile_definitions(verify_cluster_test PRIVATE
  FANMILL_VERIFY_PY="${CMAKE_CURRENT_SOURCE_DIR}/verify.py")
add_dependencies(verify_cluster_test fanmill fanmill-controller fanmill-ventilator fanmill-sink
  fanmill-worker)
add_cluster_test(verify_cluster_test)
