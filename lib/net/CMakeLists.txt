# Addresses, ports and key files, which need no ZeroMQ socket.
add_library(fanmill_address STATIC address.cc door.cc free_ports.cc key_file.cc keys.cc people.cc ticket.cc)
target_link_libraries(fanmill_address PUBLIC fanmill_os PkgConfig::fanmill_zmq absl::statusor
                      PRIVATE absl::time)

# The network around the pure nodes: the loop, sockets, keys, and the network inside one process.
set_source_files_properties(pace.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)  # for <linux/tcp.h>
add_library(fanmill_net STATIC client_sockets.cc dialer.cc distance.cc file_room.cc flow_line.cc hub.cc knock.cc known_tickets.cc
            lanes.cc line.cc listener.cc loop.cc mesh.cc own_cluster.cc pace.cc sockets.cc tcp.cc trace.cc tunnel.cc zap.cc)
target_link_libraries(fanmill_net PUBLIC fanmill_address fanmill_spdlog)
if(FANMILL_SANITIZE OR CMAKE_BUILD_TYPE STREQUAL "Debug")
  target_compile_definitions(fanmill_net PRIVATE FANMILL_CHECK_INVARIANTS)
endif()

# For the programs that listen. The client library must not change its user's program in this way.
add_library(guarded_accept OBJECT guarded_accept.cc)
target_link_libraries(guarded_accept PUBLIC fanmill_net)

# For a program that may never need libzmq: linked to it, this takes its place.
add_library(libzmq_on_demand OBJECT libzmq_on_demand.cc)
target_link_libraries(libzmq_on_demand PUBLIC ${CMAKE_DL_LIBS})
target_link_options(libzmq_on_demand INTERFACE LINKER:--as-needed)
fanmill_cold(fanmill_address)
