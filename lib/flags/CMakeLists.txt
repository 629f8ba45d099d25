# The command line of every executable: its definition, the parser, --help and the manual page.
add_library(fanmill_flags STATIC checks.cc command_spec.cc help.cc man_page.cc option_text.cc parse.cc
  sorted_words.cc text_blocks.cc)
target_link_libraries(fanmill_flags PUBLIC fanmill_os PRIVATE CLI11::CLI11)
fanmill_cold(fanmill_flags)
