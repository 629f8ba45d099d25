# The report as one HTML page, and what the dashboard shares with it. Pure: messages in, a string out.
add_library(fanmill_page STATIC advice.cc batch_view.cc declared.cc failures.cc frame.cc html.cc
            lost_time.cc order_advice.cc replay.cc report_page.cc slot_pictures.cc task_times.cc
            timeline.cc usage.cc words.cc workers.cc)
target_link_libraries(fanmill_page PUBLIC fanmill_details fanmill_report
                      PRIVATE fanmill_command absl::str_format absl::strings)
fanmill_embed(fanmill_page fanmill::page kBaseCss base.css kReportCss report.css kReportJs report.js)
fanmill_cold(fanmill_page)

# Collects the data of the page from the cluster.
add_library(fanmill_page_data STATIC html_report.cc)
target_link_libraries(fanmill_page_data PUBLIC fanmill_batch_output fanmill_page)
fanmill_cold(fanmill_page_data)
