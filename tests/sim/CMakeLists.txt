# The simulator: the four real machines, none of the shells.
add_library(fanmill_simulator STATIC checker.cc checker_details.cc checker_order.cc client.cc
            cluster.cc copy_checker.cc disk.cc doctor.cc executor.cc faults.cc files.cc
            grant_checker.cc lister.cc network.cc plan.cc prober.cc process.cc roles.cc rollbacks.cc
            group_checker.cc meddler.cc operators.cc sharing_plan.cc spread.cc steering.cc
            bottleneck.cc link_checker.cc link_plan.cc process_watch.cc gang_checker.cc gang_plan.cc
            snapshot_client.cc)
target_link_libraries(fanmill_simulator PUBLIC controller_core ventilator_core worker_core sink_core
                      fanmill_doctor fanmill_health_reporter fanmill_report)
set_target_properties(fanmill_simulator PROPERTIES FANMILL_HEAT hot)

add_executable(fanmill-sim main.cc)
target_link_libraries(fanmill-sim PRIVATE fanmill_simulator fanmill_flags Threads::Threads)
add_test(NAME sim_version COMMAND fanmill-sim --version)
set_tests_properties(sim_version PROPERTIES PASS_REGULAR_EXPRESSION
                     "^fanmill-sim ${PROJECT_VERSION}\n$")

# A simulated cluster has one thread, so ThreadSanitizer can find nothing in it.
if(FANMILL_SANITIZE STREQUAL "thread")
  return()
endif()

add_executable(sim_test confinement_test.cc gang_test.cc links_test.cc live_output_test.cc old_worker_test.cc own_folder_test.cc
               seeds_test.cc sharing_test.cc sim_test.cc small_sink_test.cc snapshots_test.cc spread_test.cc stalls_test.cc)
target_link_libraries(sim_test PRIVATE fanmill_simulator GTest::gtest_main)
# The tests with the label `long` take minutes under ASan, so only .ci/run --full runs them there.
set(many_seeds SinkCrashes/SmallSink.*:AllFaults/SmallSink.*:SharedCluster.GivesOnlyGreedyTasksMoreMemory)
add_pure_test(sim_test sim_test --gtest_filter=-${many_seeds}:FullLink.*)
add_pure_test(sim_links_test sim_test --gtest_filter=FullLink.*)
add_pure_test(sim_many_seeds_test sim_test --gtest_filter=${many_seeds})
set_tests_properties(sim_test sim_links_test sim_many_seeds_test PROPERTIES COST 200 LABELS long)
set_tests_properties(sim_many_seeds_test PROPERTIES TIMEOUT 3600)

# Thousands of clusters; fails too when a fault or a rule in required.txt was never met.
if(FANMILL_SANITIZE OR CMAKE_BUILD_TYPE STREQUAL "Debug")
  # Each takes many times as long. Fewer may not meet all of required.txt.
  # Threads would compete for the counters of the fuzzers, so these are processes.
  foreach(first 1 51 101 151)
    add_pure_test(sim_seeds_${first} fanmill-sim --seeds 50 --from ${first} --threads 1)
    set_tests_properties(sim_seeds_${first} PROPERTIES TIMEOUT 1400 COST 100)
  endforeach()
  set_tests_properties(sim_seeds_101 sim_seeds_151 PROPERTIES LABELS long)
  add_pure_test(sim_rollback_seeds fanmill-sim --seeds 20 --from 2000000000 --threads 1)
  add_pure_test(sim_share_seeds fanmill-sim --seeds 10 --from 4000000000 --threads 1)
  add_pure_test(sim_link_seeds fanmill-sim --seeds 8 --from 5000000000 --threads 1)
  add_pure_test(sim_gang_seeds fanmill-sim --seeds 10 --from 6000000000 --threads 1)
  set_tests_properties(sim_rollback_seeds sim_share_seeds sim_link_seeds sim_gang_seeds
                       PROPERTIES TIMEOUT 1400)
else()
  add_pure_test(sim_seeds fanmill-sim --seeds 2000 --require ${CMAKE_CURRENT_SOURCE_DIR}/required.txt)
  set_tests_properties(sim_seeds PROPERTIES TIMEOUT 400 PROCESSORS 2 COST 100)
  add_pure_test(sim_group_seeds fanmill-sim --seeds 200 --from 1000000000
                --require ${CMAKE_CURRENT_SOURCE_DIR}/required_groups.txt)
  add_pure_test(sim_rollback_seeds fanmill-sim --seeds 400 --from 2000000000
                --require ${CMAKE_CURRENT_SOURCE_DIR}/required_rollbacks.txt)
  add_pure_test(sim_team_seeds fanmill-sim --seeds 200 --from 3000000000
                --require ${CMAKE_CURRENT_SOURCE_DIR}/required_teams.txt)
  add_pure_test(sim_share_seeds fanmill-sim --seeds 200 --from 4000000000
                --require ${CMAKE_CURRENT_SOURCE_DIR}/required_shares.txt)
  add_pure_test(sim_link_seeds fanmill-sim --seeds 120 --from 5000000000
                --require ${CMAKE_CURRENT_SOURCE_DIR}/required_links.txt)
  add_pure_test(sim_gang_seeds fanmill-sim --seeds 300 --from 6000000000
                --require ${CMAKE_CURRENT_SOURCE_DIR}/required_gangs.txt)
  set_tests_properties(sim_group_seeds sim_rollback_seeds sim_team_seeds sim_share_seeds
                       sim_link_seeds sim_gang_seeds PROPERTIES TIMEOUT 400 PROCESSORS 2)
endif()
