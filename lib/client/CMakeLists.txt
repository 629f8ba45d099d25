# The client side of the protocol. The fanmill command and the public library (lib/api) build on it.
add_library(fanmill_client STATIC activity_reader.cc append_queue.cc await.cc batch_end.cc batch_follower.cc
            batch_terms.cc batch_writer.cc cluster.cc connection.cc connection_errors.cc
            connection_revision.cc details_reader.cc
            earlier_outputs.cc input_check.cc job_records.cc known_batches.cc named_variables.cc outage.cc own_secrets.cc
            directory_writer.cc own_variables.cc family.cc result_reader.cc returned_lists.cc status.cc
            name_lookup.cc names.cc outside_files.cc own_folders.cc path_candidates.cc script_words.cc
            store.cc task_uploads.cc term_table.cc term_writer.cc value_reader.cc worker_facts.cc)
target_link_libraries(fanmill_client PUBLIC fanmill_command fanmill_details fanmill_directory fanmill_net fanmill_report fanmill_software
                      absl::status absl::statusor absl::strings)
