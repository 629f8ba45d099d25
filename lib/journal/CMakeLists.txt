# What outlives a process: rows in a SQLite file, large parts beside it, the state directory.
add_library(fanmill_journal STATIC checkpoint_store.cc commit_meter.cc database.cc disk_room.cc
            durable_journal.cc forgetting.cc last_row.cc memory_journal.cc row_store.cc segments.cc
            journal_check.cc secret_files.cc spool_file.cc state_directory.cc witness.cc)
target_link_libraries(fanmill_journal PUBLIC fanmill_crc32c fanmill_disk fanmill_os ${fanmill_sqlite} absl::statusor)

# A worker needs the checksum and the kind of a disk, but not SQLite.
add_library(fanmill_crc32c STATIC crc32c.cc)
target_link_libraries(fanmill_crc32c PRIVATE fanmill_core)
add_library(fanmill_disk STATIC disk.cc)
target_link_libraries(fanmill_disk PRIVATE fanmill_os)
