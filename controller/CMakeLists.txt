# The controller's machine: pure, no shell.
add_library(controller_core STATIC batches.cc bygones.cc commands.cc controller.cc drain.cc joining.cc
            membership.cc recovery.cc shutdown.cc state_view.cc batch/attendance.cc
            batch/batch_life.cc batch/confirmation.cc batch/reports.cc book/book.cc
            shutdown/wishes.cc shutdown/worker_wishes.cc status/checkup.cc)
target_link_libraries(controller_core PUBLIC fanmill_core absl::strings)

add_executable(fanmill-controller main.cc)
target_link_libraries(fanmill-controller PRIVATE controller_core fanmill_daemon fanmill_version)
fanmill_man_pages(fanmill-controller)
fanmill_cold(controller_core fanmill-controller)
