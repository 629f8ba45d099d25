# From results to stdout, stderr and files.
add_library(fanmill_batch_output STATIC failures.cc family_files.cc family_words.cc follow.cc in_order.cc joblog.cc json_printer.cc
            one_line_command.cc output.cc output_options.cc own_folders.cc reading_pause.cc result_directory.cc returned_files.cc
            batch_hints.cc hints.cc task_json.cc task_words.cc text_file.cc text_printer.cc text_store.cc
            conclusion.cc unfinished_files.cc worker_hosts.cc)
target_link_libraries(fanmill_batch_output PUBLIC fanmill_batch_input fanmill_details
                      PRIVATE nlohmann_json::nlohmann_json)
