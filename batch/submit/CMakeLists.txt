# Gets a new batch and its files into a cluster.
add_library(fanmill_batch_submit STATIC array_pairs.cc file_sender.cc notices.cc own_link.cc own_waits.cc
            ready_offers.cc steering.cc submission.cc)
target_link_libraries(fanmill_batch_submit PUBLIC fanmill_batch_output PRIVATE absl::time)
fanmill_warm(fanmill_batch_submit)
