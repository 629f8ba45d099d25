# Passes the pieces of large files between the caches of workers.
add_library(worker_peers STATIC peer_reader.cc peers.cc piece_server.cc shared_download.cc)
target_link_libraries(worker_peers PUBLIC fanmill_transfer)
