# The worker's session: messages in, the exact outbox out.
add_executable(session_test awaited_tools_test.cc departure_test.cc flows_test.cc grants_test.cc held_chunks_test.cc
  holding_test.cc joining_test.cc leaving_test.cc load_test.cc output_transfer_test.cc pin_test.cc
  results_test.cc rollback_test.cc slot_account_test.cc slots_test.cc stage.cc steering_test.cc tally_test.cc
  take_back_test.cc teams_test.cc uploads_test.cc waits_test.cc)
target_link_libraries(session_test PRIVATE worker_core schema GTest::gmock GTest::gtest_main)
add_test(NAME session_test COMMAND session_test)
