# `fanmill run` and `fanmill continue` on this machine: the nodes of all roles in one process.
add_library(fanmill_run STATIC block_feeder.cc
            continue.cc earlier_outputs.cc embedded_cluster.cc failed_tasks.cc find_program.cc
            halt.cc kept_run.cc kept_values.cc local_worker.cc output_room.cc printed_outputs.cc
            reopened_batch.cc resume_hint.cc run.cc run_choice.cc run_environment.cc run_facts.cc run_files.cc run_input.cc
            run_on_hosts.cc run_options.cc run_progress.cc run_state.cc
            running.cc running_end.cc running_rounds.cc stdout_target.cc stopping.cc tally.cc)
target_link_libraries(fanmill_run PUBLIC fanmill_cli_batch controller_core ventilator_core sink_core
                      worker_core worker_files
                      PRIVATE nlohmann_json::nlohmann_json absl::time)
fanmill_warm(fanmill_run)

# `fanmill pipeline run` uses the same cluster.
add_library(fanmill_pipeline_here STATIC pipeline_site.cc)
target_link_libraries(fanmill_pipeline_here PUBLIC fanmill_run fanmill_pipeline_driver)
fanmill_warm(fanmill_pipeline_here)
