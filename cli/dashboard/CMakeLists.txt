# `fanmill dashboard`: asks the cluster, and serves what lib/dashboard makes of the replies.
# Only the header of libmicrohttpd is needed here: http_server.cc loads the library.
pkg_check_modules(fanmill_microhttpd REQUIRED libmicrohttpd)
add_library(fanmill_cli_dashboard STATIC dashboard.cc http_server.cc sampler.cc)
target_include_directories(fanmill_cli_dashboard SYSTEM PRIVATE ${fanmill_microhttpd_INCLUDE_DIRS})
target_link_libraries(fanmill_cli_dashboard PUBLIC fanmill_cli_base fanmill_dashboard PRIVATE ${CMAKE_DL_LIBS})
fanmill_cold(fanmill_cli_dashboard)
