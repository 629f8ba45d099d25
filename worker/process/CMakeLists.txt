# Processes of tasks and of the worker itself: no sockets.
add_library(worker_process STATIC activation.cc capture.cc cpu_watch.cc descendants.cc gpus.cc guardian.cc leftovers.cc
            line_printer.cc load_counters.cc load_estimate.cc load_samples.cc
            open_places.cc pause_relay.cc podman.cc prompt_thread.cc resolve.cc slot_table.cc slurm_step.cc spawn.cc
            standstill.cc suspension.cc tree_usage.cc usable_cpus.cc)
target_link_libraries(worker_process PUBLIC fanmill_os absl::statusor absl::str_format absl::strings Threads::Threads)
