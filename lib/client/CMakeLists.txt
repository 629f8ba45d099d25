# The client side of the protocol. The fanmill command and the public library (lib/api) build on it.
file(GLOB sources CONFIGURE_DEPENDS *.cc)
add_library(fanmill_client STATIC ${sources})
target_link_libraries(fanmill_client PUBLIC fanmill_command fanmill_details fanmill_net fanmill_report
                      absl::status absl::statusor absl::strings)
