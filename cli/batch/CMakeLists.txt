# The commands for the batches of a cluster: a file for each.
file(GLOB sources CONFIGURE_DEPENDS *.cc)
add_library(fanmill_cli_batch STATIC ${sources})
target_link_libraries(fanmill_cli_batch PUBLIC fanmill_cli_dashboard fanmill_cli_fleet fanmill_cli_page)
fanmill_cold(fanmill_cli_batch)
set_target_properties(fanmill_cli_batch PROPERTIES UNITY_BUILD OFF)
