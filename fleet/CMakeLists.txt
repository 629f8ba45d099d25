# Starts and ends the processes of a cluster. Uses the client library; knows no role from inside.
add_library(fanmill_fleet STATIC fleet_view.cc hosts/host.cc hosts/host_call.cc
  hosts/host_list.cc hosts/host_workers.cc hosts/program_folder.cc hosts/relays.cc hosts/remote.cc
  hosts/ssh_error.cc launch/child_process.cc launch/launch.cc launch/parts.cc launch/ports.cc
  launch/part_environment.cc launch/start_free.cc launch/start_program.cc record/cluster_record.cc record/cluster_settings.cc
  record/record_machine.cc record/journal_record.cc record/recorded_process.cc record/worker_settings.cc jobs/allocation.cc
  jobs/allocation_report.cc jobs/demand.cc jobs/job_request.cc jobs/job_shape.cc jobs/scheduler_kind.cc jobs/script_answer.cc
  jobs/growth.cc jobs/job_judge.cc jobs/known_jobs.cc
  jobs/scheduler.cc jobs/job.cc jobs/slurm_options.cc jobs/job_plan.cc jobs/job_report.cc
  record/door_record.cc supervisor/drivers.cc supervisor/replacement.cc supervisor/restarts.cc supervisor/supervisor_record.cc)
target_link_libraries(fanmill_fleet PUBLIC fanmill_client PRIVATE fanmill_journal)

# host.sh becomes a part of the executable. Its comments are not for the hosts.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS hosts/host.sh)
file(READ hosts/host.sh FANMILL_HOST_SCRIPT)
string(REGEX REPLACE "(^|\n) *#[^\n]*" "" FANMILL_HOST_SCRIPT "${FANMILL_HOST_SCRIPT}")
configure_file(hosts/host_script.h.in ${PROJECT_BINARY_DIR}/fleet/hosts/host_script.h @ONLY)
# The scheduler scripts keep their comments, because users print and edit them.
foreach(name slurm kubernetes htcondor gridengine pbs lsf)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS schedulers/${name}.sh)
  file(READ schedulers/${name}.sh ${name}_script)
endforeach()
configure_file(jobs/scheduler_scripts.h.in ${PROJECT_BINARY_DIR}/fleet/jobs/scheduler_scripts.h @ONLY)
set_source_files_properties(jobs/scheduler_kind.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
target_include_directories(fanmill_fleet PRIVATE ${PROJECT_BINARY_DIR})

# The steps that several commands share. They print, and wait for the cluster.
add_library(fanmill_fleet_control STATIC hosts/fleet_hosts.cc hosts/host_start.cc jobs/fleet_jobs.cc
  jobs/job_options.cc jobs/jobs_view.cc journal_place.cc outlast_outage.cc remote_env.cc
  supervisor/restart_hosts.cc supervisor/supervisor.cc temporary_cluster.cc up_plan.cc)
target_link_libraries(fanmill_fleet_control PUBLIC fanmill_batch_input fanmill_fleet nlohmann_json::nlohmann_json)
fanmill_cold(fanmill_fleet fanmill_fleet_control)
