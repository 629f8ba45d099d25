# The commands for the batches of a cluster: a file for each.
add_library(fanmill_cli_batch STATIC execution.cc fresh_inputs.cc live_printer.cc pack.cc
            batch_progress.cc batch_settings.cc cancel.cc
            chosen_tasks.cc exec.cc exec_files.cc fetch.cc fetch_kept.cc latest_results.cc gang_parts.cc logs.cc measured_times.cc outlook.cc overview.cc pause.cc prune.cc ps.cc
            ps_table.cc report.cc results.cc retry.cc retry_files.cc retry_order.cc retry_variables.cc earlier_batch.cc send_batch.cc
            live_findings.cc start.cc status.cc status_json.cc
            saved_attempts.cc share.cc status_attempts.cc submit.cc tables.cc task_log.cc temporary_batch.cc usage.cc wait.cc)
target_link_libraries(fanmill_cli_batch PUBLIC fanmill_cli_fleet fanmill_dashboard_server fanmill_doctor_checks
                      fanmill_page_data
                      PRIVATE absl::time)
fanmill_warm(fanmill_cli_batch)
