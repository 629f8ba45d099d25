# `fanmill dashboard` and `fanmill doctor`.
add_library(fanmill_cli_monitor STATIC dashboard.cc doctor.cc)
target_link_libraries(fanmill_cli_monitor PUBLIC fanmill_dashboard_server fanmill_doctor_access)
fanmill_cold(fanmill_cli_monitor)
