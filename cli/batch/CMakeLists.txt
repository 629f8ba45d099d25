# The commands for the batches of a cluster: a file for each.
add_library(fanmill_cli_batch STATIC cancel.cc prune.cc report.cc results.cc start.cc status.cc
            status_json.cc submit.cc tables.cc wait.cc)
target_link_libraries(fanmill_cli_batch PUBLIC fanmill_cli_fleet fanmill_cli_page)
fanmill_cold(fanmill_cli_batch)
