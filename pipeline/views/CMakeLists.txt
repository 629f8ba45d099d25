# The status, the progress rows and the report of a pipeline. Pure: a Summary in, a string out.
add_library(fanmill_pipeline_views STATIC cause.cc json.cc phrases.cc report.cc requests.cc
            run_facts.cc size_charts.cc status.cc)
target_link_libraries(fanmill_pipeline_views PUBLIC fanmill_pipeline_proto fanmill_report
  PRIVATE fanmill_command fanmill_page absl::str_format absl::strings absl::time
  nlohmann_json::nlohmann_json)
fanmill_embed(fanmill_pipeline_views fanmill::pipeline kPipelineCss pipeline.css)
fanmill_cold(fanmill_pipeline_views)
