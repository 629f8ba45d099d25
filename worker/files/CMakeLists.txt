# Gives tasks their files and their stdin, and takes the files that they return.
add_library(worker_files STATIC batch_software.cc block_shelf.cc cached_trees.cc
            checkpoint_folder.cc checkpointer.cc confinement.cc output_saver.cc storeless_supply.cc
            feed.cc file_stage.cc host_cache.cc jobs.cc kept_files.cc local_supply.cc
            returned.cc salvage.cc tool_files.cc unconfirmed_ends.cc
            mapped_writes.cc object_cache.cc remote_supply.cc
            return_list.cc scratch_folder.cc sent_copy.cc staged_run.cc store_supply.cc work_folder.cc)
target_link_libraries(worker_files PUBLIC worker_exec worker_peers worker_software fanmill_part_file fanmill_remote
                      PRIVATE absl::hash)
