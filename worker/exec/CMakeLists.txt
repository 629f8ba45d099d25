# Runs tasks: the session's executor with its handlers.
add_library(worker_exec STATIC exec_command.cc exec_end.cc exec_job.cc exec_loop.cc exec_output.cc exec_pause.cc
            exec_rest.cc exec_slot.cc exec_stop.cc executor.cc grant.cc grant_holders.cc leftover_text.cc memory_watch.cc
            job_attempt.cc job_signals.cc load_watch.cc noop.cc shared_term.cc sleep.cc spills.cc tally.cc task_stops.cc
            directory_check.cc outside_check.cc usage_meter.cc usual_times.cc
            tool.cc tool_slot.cc tool_slots.cc tool_tasks.cc)
target_link_libraries(worker_exec PUBLIC worker_part worker_tool fanmill_command fanmill_directory fanmill_os absl::strings
                      fanmill_spdlog)
