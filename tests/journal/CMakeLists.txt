# Journals on real files, in folders of their own.
add_executable(journal_test disk_test.cc durable_journal_test.cc journal_checkpoints_test.cc
  journal_space_test.cc last_row_test.cc memory_journal_test.cc row_store_test.cc segments_test.cc
  slow_disk_test.cc spool_file_test.cc state_directory_test.cc)
target_link_libraries(journal_test PRIVATE fanmill_journal GTest::gmock GTest::gtest_main)
add_test(NAME journal_test COMMAND journal_test)
