# targets of this folder
add_library(simulated_site STATIC site/checker.cc site/cluster.cc site/plan.cc site/simulation.cc site/site.cc)
target_link_libraries(simulated_site PUBLIC fanmill_fleet)

add_executable(fleet_test allocation_test.cc cluster_record_test.cc host_test.cc parts_test.cc
  scheduler_test.cc slurm_job_test.cc slurm_options_test.cc slurm_test.cc
  program_folder_test.cc remote_test.cc job_plan_test.cc start_free_test.cc)
target_link_libraries(fleet_test PRIVATE simulated_site GTest::gmock GTest::gtest_main)
add_dependencies(fleet_test fanmill-worker)
target_compile_definitions(fleet_test PRIVATE FANMILL_BIN_DIR="${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")
target_sources(fleet_test PRIVATE cluster_settings_test.cc job_trouble_test.cc job_shapes_test.cc restarts_test.cc site_test.cc
  door_record_test.cc replacement_test.cc)
add_test(NAME fleet_test COMMAND fleet_test)

# This test runs no compiled code.
if(NOT FANMILL_SANITIZE)
  add_test(NAME host_script_test COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/host_script_test.sh ${PROJECT_SOURCE_DIR})
endif()
