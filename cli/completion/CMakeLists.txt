# The completion scripts of the shells.
add_library(fanmill_cli_completion STATIC bash_completion.cc zsh_completion.cc)
target_link_libraries(fanmill_cli_completion PUBLIC fanmill_terminal)
fanmill_cold(fanmill_cli_completion)
