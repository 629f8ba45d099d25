# What every command shares: the command line, messages, stdout, exit codes, the progress line.
add_library(fanmill_terminal STATIC command.cc command_words.cc progress.cc progress_line.cc receipts.cc
            stdout.cc transfer_line.cc)
target_link_libraries(fanmill_terminal PUBLIC fanmill_client fanmill_daemon absl::str_format)
fanmill_warm(fanmill_terminal)
