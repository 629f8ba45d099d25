# The real executables as one cluster, for tests of whole processes.
add_library(local_cluster STATIC local_cluster.cc)
target_link_libraries(local_cluster PUBLIC fanmill_run GTest::gtest)
target_compile_definitions(local_cluster PRIVATE FANMILL_BIN_DIR="${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")

if(FANMILL_SANITIZE)
  return()
endif()

add_executable(local_cluster_test bare_host_test.cc local_cluster_test.cc)
target_link_libraries(local_cluster_test PRIVATE local_cluster GTest::gtest_main)
add_dependencies(local_cluster_test fanmill fanmill-controller fanmill-ventilator fanmill-sink
  fanmill-worker)
add_cluster_test(local_cluster_test)

# What the whole does when its processes die, stop, leave and come.
add_executable(cluster_test access_test.cc batches.cc deaths_test.cc false_success_test.cc
  full_sink_test.cc leaving_test.cc log_file_test.cc lost_time_test.cc orders_test.cc pauses_test.cc poison_test.cc roles_killed_test.cc
  results_test.cc sharing_test.cc signal_test.cc stored_data_test.cc trace_test.cc)
target_compile_definitions(cluster_test PRIVATE
  FANMILL_FORMAT_1="${CMAKE_CURRENT_SOURCE_DIR}/format-1.tar.gz")
target_link_libraries(cluster_test PRIVATE local_cluster GTest::gmock GTest::gtest_main
  nlohmann_json::nlohmann_json)
add_dependencies(cluster_test fanmill fanmill-controller fanmill-ventilator fanmill-sink
  fanmill-worker)
add_cluster_test(cluster_test MEASURES LostTime.* Deaths.OneWorkerOfFour*)

# What people and strangers get wrong, against real clusters.
add_executable(bad_input_test bad_host_test.cc bad_start_test.cc bad_task_test.cc conversation_test.cc
  garbage_test.cc open_ports.cc)
target_link_libraries(bad_input_test PRIVATE local_cluster GTest::gmock GTest::gtest_main)
add_dependencies(bad_input_test fanmill fanmill-controller fanmill-ventilator fanmill-sink
  fanmill-worker)
add_cluster_test(bad_input_test)
