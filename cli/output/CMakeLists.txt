# From results to stdout, stderr and files.
file(GLOB sources CONFIGURE_DEPENDS *.cc)
add_library(fanmill_cli_output STATIC ${sources})
target_link_libraries(fanmill_cli_output PUBLIC fanmill_cli_input fanmill_details
                      PRIVATE nlohmann_json::nlohmann_json)
