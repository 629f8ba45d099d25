# The parts of a backup.
add_library(fanmill_backup STATIC contents.cc deleted_results.cc journal_copy.cc)
target_link_libraries(fanmill_backup PUBLIC fanmill_terminal fanmill_verify_files)
fanmill_cold(fanmill_backup)
