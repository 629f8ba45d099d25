# The timing report: from the messages that tell of a batch to what people and programs read.
add_library(fanmill_report STATIC cause_words.cc figures.cc links.cc needs_use.cc report_json.cc
            report_text.cc run_report_text.cc timing_report.cc)
target_link_libraries(fanmill_report PUBLIC fanmill_core fanmill_details_proto PRIVATE absl::str_format absl::strings
  nlohmann_json::nlohmann_json)
fanmill_cold(fanmill_report)
