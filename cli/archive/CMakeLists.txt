# `fanmill verify`, `fanmill backup` and `fanmill restore`.
add_library(fanmill_cli_archive STATIC backup.cc restore.cc verify.cc)
target_link_libraries(fanmill_cli_archive PUBLIC fanmill_backup fanmill_fleet_control PRIVATE absl::time)
fanmill_cold(fanmill_cli_archive)
