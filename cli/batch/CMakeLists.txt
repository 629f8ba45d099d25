# The commands for the batches of a cluster: a file for each.
add_library(fanmill_cli_batch STATIC inspect.cc prune.cc results.cc status_json.cc steer.cc submit.cc
            tables.cc)
target_link_libraries(fanmill_cli_batch PUBLIC fanmill_cli_fleet fanmill_cli_page)
fanmill_cold(fanmill_cli_batch)
