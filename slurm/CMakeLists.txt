# fanmill as-slurm: a client that answers a fixed part of Slurm's commands.
add_library(fanmill_slurm_base STATIC base/array.cc base/calling_job.cc base/host_names.cc base/links.cc
            base/notice_detour.cc base/option_table.cc base/options.cc)
target_link_libraries(fanmill_slurm_base PUBLIC fanmill_batch_input fanmill_fleet)
add_subdirectory(query)

# These scripts travel with each job.
foreach(name refusal srun srun_options srun_resources srun_signals srun_streams srun_task stand_in start streams)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS job/${name}.sh)
  file(READ job/${name}.sh ${name}_script)
endforeach()
configure_file(sbatch/job_scripts.h.in sbatch/job_scripts.h @ONLY)

add_library(fanmill_slurm STATIC as_slurm.cc outside_job.cc sbatch/dependencies.cc sbatch/directives.cc
            sbatch/job_files.cc sbatch/notices.cc sbatch/request.cc sbatch/resources.cc sbatch/sbatch.cc
            sbatch/variables.cc)
target_include_directories(fanmill_slurm PRIVATE ${PROJECT_BINARY_DIR})
target_link_libraries(fanmill_slurm PUBLIC fanmill_batch_submit fanmill_fleet_control fanmill_slurm_base fanmill_slurm_query)
fanmill_cold(fanmill_slurm fanmill_slurm_base)
