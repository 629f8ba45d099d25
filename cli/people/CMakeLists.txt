# The commands for tickets.
add_library(fanmill_cli_people STATIC administration.cc invite.cc join.cc people.cc revoke.cc trust.cc)
target_link_libraries(fanmill_cli_people PUBLIC fanmill_terminal PRIVATE fanmill_fleet nlohmann_json::nlohmann_json)
fanmill_cold(fanmill_cli_people)
