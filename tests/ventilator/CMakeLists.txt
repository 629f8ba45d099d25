# The ventilator's rules, one theme a file; rig.h plays everybody else.
add_executable(dispatcher_test activity_test.cc back_off_test.cc batch_life_test.cc blames_test.cc copies_test.cc
  doctor_test.cc facts_test.cc files_test.cc gangs_test.cc heartbeats_test.cc hosts_test.cc items_test.cc
  intake_test.cc joining_test.cc lanes_test.cc leases_test.cc links_test.cc reconcile_test.cc restart_test.cc
  cancel_tasks_test.cc costs_test.cc halt_test.cc output_reads_test.cc pause_test.cc revision_test.cc
  after_each_test.cc groups_test.cc more_memory_test.cc ended_jobs_test.cc teams_test.cc
  awaited_task_test.cc loans_test.cc withdraw_test.cc dropped_values_test.cc owners_test.cc secrets_test.cc
  retries_test.cc needs_test.cc schedule_test.cc starvation_test.cc turns_test.cc values_test.cc)
target_link_libraries(dispatcher_test PRIVATE ventilator_core GTest::gtest_main)
add_pure_test(dispatcher_test dispatcher_test)
