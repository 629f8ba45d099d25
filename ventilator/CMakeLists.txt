# Pure: what the ventilator decides. Links no socket, thread or file.
add_library(ventilator_core STATIC dispatcher.cc facts.cc mill.cc
            batch/back_off.cc batch/batch.cc batch/copies.cc batch/fresh_tasks.cc batch/host_record.cc
            batch/payload_blocks.cc batch/retries.cc batch/waiting_tasks.cc
            lanes/acks.cc lanes/batch_windows.cc lanes/lane.cc lanes/lanes.cc lanes/leases.cc
            lanes/opening.cc lanes/reports.cc
            schedule/chunk_maker.cc schedule/feeder.cc
            intake/intake.cc intake/intake_recovery.cc intake/intake_settled.cc
            intake/refill.cc intake/room.cc intake/stored_values.cc intake/value_reads.cc
            steering/holders.cc steering/steering.cc
            activity.cc output_reads.cc progress.cc round_trips.cc visitors.cc)
target_link_libraries(ventilator_core PUBLIC fanmill_command fanmill_core absl::flat_hash_map)

add_executable(fanmill-ventilator main.cc)
target_link_libraries(fanmill-ventilator PRIVATE ventilator_core fanmill_daemon fanmill_version)
fanmill_man_pages(fanmill-ventilator)
fanmill_cold(fanmill-ventilator)
