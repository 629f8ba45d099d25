# Copies the state of a cluster, and restores it.
add_library(fanmill_cli_backup STATIC backup.cc contents.cc deleted_results.cc journal_copy.cc restore.cc)
target_link_libraries(fanmill_cli_backup PUBLIC fanmill_cli_base
                      PRIVATE fanmill_cli_fleet fanmill_verify_files absl::time)
fanmill_cold(fanmill_cli_backup)
