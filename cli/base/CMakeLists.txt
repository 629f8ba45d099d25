# What every command shares: the command line, its options, stdout, exit codes, the progress line.
file(GLOB sources CONFIGURE_DEPENDS *.cc)
add_library(fanmill_cli_base STATIC ${sources})
target_link_libraries(fanmill_cli_base PUBLIC fanmill_client fanmill_daemon absl::str_format)
fanmill_cold(fanmill_cli_base)
