# The controller's machine: pure, no shell.
add_library(controller_core STATIC batch_life.cc batches.cc book.cc bygones.cc checkup.cc commands.cc
            confirmation.cc controller.cc drain.cc joining.cc membership.cc recovery.cc
            reports.cc shutdown.cc state_view.cc wishes.cc worker_wishes.cc attendance.cc)
target_link_libraries(controller_core PUBLIC fanmill_core absl::strings)

add_executable(fanmill-controller main.cc)
target_link_libraries(fanmill-controller PRIVATE controller_core fanmill_daemon fanmill_version)
fanmill_man_pages(fanmill-controller)
fanmill_cold(controller_core fanmill-controller)
