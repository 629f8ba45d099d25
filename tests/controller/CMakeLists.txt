# The controller: messages in, the exact outbox out.
add_executable(controller_test batch_life_test.cc bygones_test.cc submitter_waits_test.cc commands_test.cc confirmation_test.cc drain_test.cc
               fixture.cc joining_test.cc kill_test.cc reports_test.cc restart_test.cc shutdown_test.cc
               attendance_test.cc checkup_test.cc operating_test.cc queue_test.cc wait_kind_test.cc
               history_test.cc jobs_test.cc times_test.cc owners_test.cc)
target_link_libraries(controller_test PRIVATE controller_core GTest::gtest_main)
add_pure_test(controller_test controller_test)
