# Starts and ends the processes of a cluster. Uses the client library; knows no role from inside.
add_library(fanmill_fleet STATIC
  allocation.cc
  child_process.cc
  cluster_record.cc
  cluster_settings.cc
  fleet_view.cc
  host.cc
  host_call.cc
  host_failures.cc
  host_list.cc
  host_workers.cc
  launch.cc
  parts.cc
  ports.cc
  program_folder.cc
  record_machine.cc
  recorded_process.cc
  relays.cc
  remote.cc
  restarts.cc
  slurm.cc
  slurm_job.cc
  slurm_options.cc
  slurm_plan.cc
  slurm_report.cc
  ssh_error.cc
  start_free.cc
  start_program.cc
  supervisor_record.cc
  worker_settings.cc
)
target_link_libraries(fanmill_fleet PUBLIC fanmill_client PRIVATE fanmill_journal)

# host.sh becomes a part of the executable. Its comments are not for the hosts.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS host.sh)
file(READ host.sh FANMILL_HOST_SCRIPT)
string(REGEX REPLACE "(^|\n) *#[^\n]*" "" FANMILL_HOST_SCRIPT "${FANMILL_HOST_SCRIPT}")
configure_file(host_script.h.in ${PROJECT_BINARY_DIR}/lib/fleet/host_script.h @ONLY)
target_include_directories(fanmill_fleet PRIVATE ${PROJECT_BINARY_DIR})
fanmill_cold(fanmill_fleet)
