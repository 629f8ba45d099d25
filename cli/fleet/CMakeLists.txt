# The commands that start, change and stop a cluster.
add_library(fanmill_cli_fleet STATIC add.cc allocate.cc demo.cc down.cc drain.cc keygen.cc logs.cc prune_caches.cc
            restart.cc shutdown.cc supervise.cc up.cc up_access.cc up_address.cc up_environment.cc up_notices.cc)
target_link_libraries(fanmill_cli_fleet PUBLIC fanmill_batch_output fanmill_fleet_control)
fanmill_cold(fanmill_cli_fleet)
