# The parts of a gang, as their worker sees them: no sockets.
add_library(worker_part STATIC interfaces.cc part_command.cc)
target_link_libraries(worker_part PUBLIC fanmill_core worker_process)
fanmill_cold(worker_part)

# The worker's address, and the modes of fanmill-worker that run inside a part.
add_library(worker_gang STATIC agent.cc launcher.cc meeting.cc mpi.cc own_address.cc part_main.cc part_message.cc
            scratch_link.cc)
target_link_libraries(worker_gang PUBLIC worker_part fanmill_command fanmill_net fanmill_transfer)
fanmill_cold(worker_gang)
