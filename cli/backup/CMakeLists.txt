# Copies the state of a cluster, and restores it.
add_library(fanmill_cli_backup STATIC backup.cc restore.cc)
target_link_libraries(fanmill_cli_backup PUBLIC fanmill_cli_base)
fanmill_cold(fanmill_cli_backup)
