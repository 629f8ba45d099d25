# Runs stages, and reuses results. Each folder uses only those before it: file, graph, costs, views, driver.
add_library(fanmill_pipeline_file STATIC file/key_rules.cc file/keys.cc file/parameters.cc file/payload.cc
            file/plain_reader.cc file/program.cc file/script.cc
            file/stage_tasks.cc file/stages.cc file/ties.cc)
target_link_libraries(fanmill_pipeline_file PUBLIC fanmill_batch_input)

add_library(fanmill_pipeline_toml STATIC file/toml_reader.cc)
target_link_libraries(fanmill_pipeline_toml PUBLIC fanmill_pipeline_file)
target_include_directories(fanmill_pipeline_toml SYSTEM PRIVATE ${TOML_INCLUDE_DIR})

add_library(fanmill_pipeline_graph STATIC graph/dag.cc graph/file_tree.cc graph/file_version.cc graph/globs.cc
            graph/graph.cc graph/inputs.cc graph/linked_folders.cc graph/name_index.cc graph/project.cc
            graph/record.cc graph/reuse.cc graph/row_log.cc graph/software_versions.cc graph/history.cc
            graph/versions.cc graph/depth_first.cc graph/future_readers.cc graph/leftovers.cc graph/notices.cc
            graph/object_contents.cc graph/object_deleter.cc graph/project_folder.cc graph/remote_paths.cc
            graph/selection.cc graph/success.cc graph/temporaries.cc graph/tree_walk.cc
            graph/accept_rule.cc graph/claims.cc graph/copies.cc graph/folder_rest.cc graph/goals.cc
            graph/object_labels.cc graph/parked_rows.cc graph/shared_format.cc graph/shared_record.cc
            graph/successes.cc graph/implied_inputs.cc graph/module_folders.cc graph/task_surroundings.cc)
target_link_libraries(fanmill_pipeline_graph PUBLIC fanmill_batch_output fanmill_pipeline_toml fanmill_pipeline_proto)

add_subdirectory(costs)
add_subdirectory(views)

add_library(fanmill_pipeline_driver STATIC driver/backlog.cc driver/batch_log.cc driver/batches.cc
            driver/cluster_site.cc driver/driver.cc driver/products.cc driver/run_folder.cc driver/stage_batch.cc
            driver/batch_context.cc driver/estimate_sender.cc driver/flight.cc driver/landings.cc
            driver/object_delivery.cc driver/stage_advice.cc
            driver/deletion.cc driver/in_place.cc driver/log_spool.cc driver/outcome.cc driver/product_book.cc driver/replacer.cc)
target_link_libraries(fanmill_pipeline_driver PUBLIC fanmill_batch_submit fanmill_fleet_control fanmill_pipeline_costs fanmill_pipeline_views)
fanmill_cold(fanmill_pipeline_toml)
fanmill_warm(fanmill_pipeline_driver)
