# The shared pure words: messages, sets, limits, the wire. No socket, clock, thread or file.
add_library(fanmill_core STATIC access.cc chunk_tasks.cc count_text.cc describe.cc duration_text.cc
            failed_results.cc flow/conversations.cc flow/credit_window.cc flow/inflows.cc flow/outflow.cc
            gang.cc gpu_names.cc halt.cc items_text.cc member.cc names.cc needs.cc peer.cc
            printable.cc random.cc range_set.cc resources.cc retry_on.cc revisions.cc routes.cc signal.cc signal_name.cc
            secrets.cc size_text.cc sketch.cc stamp.cc suits.cc
            task_numbers.cc task_set.cc validate.cc validate_chunks.cc validate_store.cc message.cc wire.cc)
target_link_libraries(fanmill_core PUBLIC fanmill_proto absl::function_ref
                      PRIVATE absl::strings fanmill_libutf8proc $<TARGET_NAME_IF_EXISTS:absl::log_globals>)
target_include_directories(fanmill_core PUBLIC ${PROJECT_SOURCE_DIR})
target_compile_features(fanmill_core PUBLIC cxx_std_20)
