# The sink: a pure machine, the ledger, and the process around it.
add_library(sink_core STATIC ack_link.cc acks.cc admission.cc batch_fold.cc batches.cc
  begun_batches.cc checkpoint_writer.cc checkpoints.cc commit.cc facts_replies.cc
  deletions.cc details.cc end_rows.cc facts.cc failed_attempts.cc fold_checkpoint.cc held_pieces.cc
  known.cc ledger.cc output_parts.cc owners.cc reads.cc releases.cc room.cc row_items.cc rows.cc run_totals.cc
  recovery.cc share.cc snapshots.cc sources.cc sparse_bitmap.cc store.cc sweep.cc ventilator_epoch.cc)
target_link_libraries(sink_core PUBLIC fanmill_core fanmill_details fanmill_files absl::btree)

add_executable(fanmill-sink main.cc)
set_property(TARGET fanmill-sink PROPERTY FANMILL_IS_SERVER ON)
target_link_libraries(fanmill-sink PRIVATE sink_core fanmill_daemon fanmill_transfer fanmill_version guarded_accept)
fanmill_man_pages(fanmill-sink)
fanmill_warm(fanmill-sink)
