# The command line of every executable, its manual page, and the start of the daemons.
add_library(fanmill_daemon STATIC cluster_key.cc daemon.cc flags.cc help.cc host_health.cc listening.cc log_file.cc
  man_page.cc option_text.cc own_controller.cc text_blocks.cc)
target_link_libraries(fanmill_daemon PUBLIC fanmill_doctor fanmill_journal fanmill_net CLI11::CLI11)
