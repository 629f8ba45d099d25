# The start of the daemons, and the options that they share.
add_library(fanmill_daemon STATIC cluster_key.cc daemon.cc flags.cc host_health.cc listening.cc log_file.cc
  own_controller.cc)
target_link_libraries(fanmill_daemon PUBLIC fanmill_doctor fanmill_flags fanmill_journal fanmill_net)
fanmill_cold(fanmill_daemon)
