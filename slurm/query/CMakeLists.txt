add_library(fanmill_slurm_query STATIC cells.cc elements.cc jobs.cc line_format.cc past_time.cc sacct.cc
            scancel.cc scontrol.cc selection.cc sinfo.cc squeue.cc)
target_link_libraries(fanmill_slurm_query PUBLIC fanmill_batch_submit fanmill_fleet_control fanmill_slurm_base PRIVATE absl::time)
fanmill_cold(fanmill_slurm_query)
