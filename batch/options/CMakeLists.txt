# From the options of a batch to its spec.
add_library(fanmill_batch_options STATIC batch_names.cc batch_options.cc batch_spec.cc file_options.cc
            foreign_options.cc handler_options.cc input_files.cc old_batches.cc own_command.cc pipe_options.cc
            remote.cc sharing_options.cc shell_script.cc software.cc value_lists.cc)
target_link_libraries(fanmill_batch_options PUBLIC fanmill_remote fanmill_terminal)
fanmill_warm(fanmill_batch_options)
