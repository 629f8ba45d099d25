# The controller's machine: pure, no shell.
add_library(controller_core STATIC controller.cc membership.cc ready_workers.cc state_view.cc
            batch/batch_order.cc batch/start_queue.cc batch/attendance.cc batch/history.cc batch/owners.cc
            batch/batch_ends.cc batch/batch_life.cc batch/batch_starts.cc batch/batch_updates.cc
            batch/confirmation.cc batch/past_ends.cc batch/reports.cc batch/sink_queries.cc book/book.cc
            book/book_compaction.cc book/book_recovery.cc joining/admission.cc
            joining/worker_receipts.cc shutdown/shutdowns.cc shutdown/wishes.cc
            batch/submitter_waits.cc shutdown/worker_wishes.cc status/checkup.cc status/status_replies.cc
            batch/job_records.cc status/job_list.cc batch/wait_meter.cc book/book_clock.cc)
target_link_libraries(controller_core PUBLIC fanmill_core absl::strings)

add_executable(fanmill-controller main.cc)
set_property(TARGET fanmill-controller PROPERTY FANMILL_IS_SERVER ON)
target_link_libraries(fanmill-controller PRIVATE controller_core fanmill_daemon fanmill_version guarded_accept)
fanmill_man_pages(fanmill-controller)
fanmill_warm(controller_core fanmill-controller)
