# The start of the daemons, and the options that they share.
add_library(fanmill_daemon STATIC cluster_key.cc controller_record.cc daemon.cc flags.cc host_health.cc listening.cc log_file.cc
  server_state.cc)
target_link_libraries(fanmill_daemon PUBLIC fanmill_health_reporter fanmill_flags fanmill_journal fanmill_net)

# The reply of every node to `fanmill doctor`. Pure.
add_library(fanmill_health_reporter STATIC health_reporter.cc)
target_link_libraries(fanmill_health_reporter PUBLIC fanmill_core fanmill_health_proto)
fanmill_warm(fanmill_daemon fanmill_health_reporter)
