# Pure: what the ventilator decides. Links no socket, thread or file.
file(GLOB_RECURSE sources CONFIGURE_DEPENDS *.cc)
list(FILTER sources EXCLUDE REGEX "/main.cc$")
add_library(ventilator_core STATIC ${sources})
target_link_libraries(ventilator_core PUBLIC fanmill_command fanmill_core absl::flat_hash_map)

add_executable(fanmill-ventilator main.cc)
target_link_libraries(fanmill-ventilator PRIVATE ventilator_core fanmill_daemon fanmill_version)
fanmill_man_pages(fanmill-ventilator)
fanmill_cold(fanmill-ventilator)
