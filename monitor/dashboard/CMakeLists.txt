# What `fanmill dashboard` shows and whom it serves. Pure: replies and requests in, text out.
add_library(fanmill_dashboard STATIC batch_notes.cc events.cc forecast.cc live_page.cc metrics.cc
            queues.cc recent_pace.cc requests.cc run_times.cc shares.cc slot_use.cc state_json.cc
            timeline.cc watch.cc watched_batch.cc)
target_link_libraries(fanmill_dashboard PUBLIC fanmill_details fanmill_report
                      PRIVATE fanmill_page absl::str_format absl::strings nlohmann_json::nlohmann_json)
fanmill_embed(fanmill_dashboard fanmill::dashboard kLiveBody live.html kLiveCss live.css kLiveScript live.js)
fanmill_cold(fanmill_dashboard)

# Asks the cluster, and serves the page.
# Only the header of libmicrohttpd is needed here: http_server.cc loads the library.
pkg_check_modules(fanmill_microhttpd REQUIRED libmicrohttpd)
add_library(fanmill_dashboard_server STATIC http_server.cc sampler.cc)
target_include_directories(fanmill_dashboard_server SYSTEM PRIVATE ${fanmill_microhttpd_INCLUDE_DIRS})
target_link_libraries(fanmill_dashboard_server PUBLIC fanmill_dashboard fanmill_terminal PRIVATE ${CMAKE_DL_LIBS})
fanmill_cold(fanmill_dashboard_server)
