# The relay: its pure decisions, and the process with its gate and its devices.
add_library(relay_core STATIC endpoints.cc gate/handshake.cc gate/strangers.cc upstream.cc)
target_link_libraries(relay_core PUBLIC fanmill_core)

add_executable(fanmill-relay devices/end.cc devices/forwarder.cc devices/queue.cc devices/streamer.cc
  gate/gate.cc main.cc relay.cc warnings.cc worker_lanes.cc)
target_link_libraries(fanmill-relay PRIVATE relay_core fanmill_daemon fanmill_version guarded_accept)
fanmill_man_pages(fanmill-relay)
