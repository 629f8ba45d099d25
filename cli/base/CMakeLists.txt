# What every command shares: the command line, its options, stdout, exit codes, the progress line.
add_library(fanmill_cli_base STATIC bash_completion.cc batch_names.cc batch_options.cc batch_spec.cc
            command.cc command_words.cc file_options.cc foreign_options.cc handler_options.cc
            input_files.cc old_batches.cc pipe_options.cc progress.cc remote.cc
            progress_line.cc receipts.cc sharing_options.cc shell_script.cc software.cc stdout.cc transfer_line.cc value_lists.cc
            own_command.cc zsh_completion.cc)
target_link_libraries(fanmill_cli_base PUBLIC fanmill_client fanmill_daemon fanmill_remote absl::str_format)
fanmill_warm(fanmill_cli_base)
