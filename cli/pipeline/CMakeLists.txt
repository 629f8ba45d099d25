# The verbs of `fanmill pipeline`.
add_library(fanmill_cli_pipeline STATIC clean.cc drive.cc pipeline.cc plan.cc plan_costs.cc report.cc submit.cc watcher.cc)
target_link_libraries(fanmill_cli_pipeline PUBLIC fanmill_pipeline_here)
fanmill_warm(fanmill_cli_pipeline)
