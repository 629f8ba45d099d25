# Pure: what the ventilator decides. Links no socket, thread or file.
add_library(ventilator_core STATIC
            activity.cc callers.cc dispatcher.cc facts.cc heartbeats.cc mill.cc output_reads.cc progress.cc
            ready_hosts.cc round_trips.cc visitors.cc
            batch/back_off.cc batch/batch.cc batch/copies.cc batch/fresh_tasks.cc batch/gate.cc
            batch/host_record.cc batch/outcomes.cc batch/payload_blocks.cc batch/retries.cc
            batch/ended_jobs.cc batch/estimates.cc batch/item_record.cc batch/waiting_tasks.cc
            intake/intake.cc intake/intake_recovery.cc intake/intake_settled.cc intake/refill.cc
            intake/owners.cc intake/room.cc intake/secrets.cc intake/worker_spec.cc
            intake/stored_values.cc intake/value_reads.cc
            lanes/acks.cc lanes/lane.cc lanes/lanes.cc lanes/leases.cc lanes/opening.cc
            lanes/links.cc lanes/loss_log.cc lanes/reports.cc lanes/shares.cc lanes/teams.cc
            order/copy_check.cc order/earlier_batches.cc order/followers.cc
            schedule/bids.cc schedule/chunk_maker.cc schedule/feeder.cc schedule/gangs.cc schedule/idle_causes.cc
            schedule/loans.cc schedule/overdue.cc schedule/recalls.cc schedule/tool_turns.cc
            schedule/closing.cc schedule/distance.cc schedule/groups.cc schedule/turn_text.cc schedule/turns.cc
            steering/holders.cc steering/steering.cc)
target_link_libraries(ventilator_core PUBLIC fanmill_command fanmill_core absl::btree
                      absl::flat_hash_map absl::inlined_vector)

add_executable(fanmill-ventilator main.cc)
set_property(TARGET fanmill-ventilator PROPERTY FANMILL_IS_SERVER ON)
target_link_libraries(fanmill-ventilator PRIVATE ventilator_core fanmill_daemon fanmill_version guarded_accept)
fanmill_man_pages(fanmill-ventilator)
fanmill_warm(fanmill-ventilator)
