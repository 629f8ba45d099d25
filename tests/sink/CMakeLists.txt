# The ledger by its messages: the rules of PROTOCOL.md that bind the sink.
add_executable(ledger_test checkpoints_test.cc chosen_reads_test.cc details_test.cc dropping_test.cc facts_test.cc life_test.cc reads_test.cc releases_test.cc results_test.cc rig.cc room_test.cc
  lost_places_test.cc owners_test.cc prune_test.cc snapshots_test.cc sources_test.cc sparse_bitmap_test.cc stamps_test.cc store_test.cc task_ends_test.cc)
target_link_libraries(ledger_test PRIVATE sink_core schema GTest::gmock GTest::gtest_main)
add_test(NAME ledger_test COMMAND ledger_test)
