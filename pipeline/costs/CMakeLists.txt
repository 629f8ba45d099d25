# The expected times of a pipeline's tasks, and of the whole run. The rule is pure.
add_library(fanmill_pipeline_rule STATIC rule.cc)
target_link_libraries(fanmill_pipeline_rule PUBLIC fanmill_pipeline_proto)

add_library(fanmill_pipeline_costs STATIC capacity.cc costs.cc forecast.cc outlook.cc recipe.cc sizes.cc stage_model.cc summary.cc)
target_link_libraries(fanmill_pipeline_costs PUBLIC fanmill_pipeline_graph fanmill_pipeline_rule)
