# The timing report: from the messages that tell of a batch to what people and programs read.
add_library(fanmill_report STATIC cause_words.cc figures.cc findings.cc idle_slots.cc idle_words.cc
            links.cc loss.cc needs_use.cc report_json.cc
            report_text.cc run_report_text.cc slow_tasks.cc slow_workers.cc time_facts.cc timing_report.cc)
target_link_libraries(fanmill_report PUBLIC fanmill_core fanmill_details_proto
  PRIVATE fanmill_command absl::str_format absl::strings
  nlohmann_json::nlohmann_json)
fanmill_cold(fanmill_report)
