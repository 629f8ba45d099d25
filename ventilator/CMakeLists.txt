# targets of this folder
# Pure: what the ventilator decides. Links no socket, thread or file.
add_library(ventilator_core STATIC activity.cc back_off.cc batch_tasks.cc copies.cc copy_check.cc dispatcher.cc
            facts.cc host_record.cc intake.cc intake_recovery.cc
            intake_settled.cc lane.cc lane_acks.cc lane_leases.cc lane_reports.cc lanes.cc mill.cc payload_blocks.cc progress.cc reconcile.cc refill.cc
            retries.cc room.cc round_trips.cc schedule/chunk_maker.cc schedule/feeder.cc stored_values.cc value_reads.cc
            visitors.cc)
target_link_libraries(ventilator_core PUBLIC fanmill_core absl::flat_hash_map)

add_executable(fanmill-ventilator main.cc)
target_link_libraries(fanmill-ventilator PRIVATE ventilator_core fanmill_daemon fanmill_version)
fanmill_man_pages(fanmill-ventilator)
fanmill_cold(fanmill-ventilator)
