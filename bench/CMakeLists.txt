# targets of this folder

add_executable(spawn_bench spawn_bench.cc)
target_link_libraries(spawn_bench PRIVATE worker_exec)

# From a start to where a role serves again, by what its journal holds.
add_executable(recovery_bench journal_files.cc recovery_bench.cc)
target_link_libraries(recovery_bench PRIVATE sink_core ventilator_core controller_core fanmill_daemon)

# The least that running commands can cost, to be measured beside ours by compare.
add_executable(spawn_pool spawn_pool.cc)

# The least that --pipe can cost, for files.py.
find_package(Threads REQUIRED)
add_executable(bare_splitter bare_splitter.cc)
target_link_libraries(bare_splitter PRIVATE Threads::Threads)

# The least that large results can cost on a durable cluster, for functions.py.
add_executable(bare_results bare_results.cc)
target_link_libraries(bare_results PRIVATE fanmill_crc32c PkgConfig::fanmill_zmq Threads::Threads)

# A link with a rate and a delay, and a disk with slow syncs, for link_rig.py.
add_executable(slow_link slow_link.cc)
add_library(slow_sync MODULE slow_sync.cc)
set_target_properties(slow_sync PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})

# The Guide's pipeline, to be measured beside ours by ring_bench.py and compare.
add_executable(guide_pipeline guide_pipeline.cc)
target_link_libraries(guide_pipeline PRIVATE PkgConfig::fanmill_zmq)

# The least that a durable ring can cost, and one task at a time through ours, for compare.
add_executable(durable_ring durable_ring.cc)
target_link_libraries(durable_ring PRIVATE fanmill_daemon)
add_executable(round_trip round_trip.cc)
target_link_libraries(round_trip PRIVATE fanmill_client)

# The ventilator and thousands of workers under a virtual clock.
add_library(virtual_cluster STATIC virtual_cluster.cc workload.cc)
target_link_libraries(virtual_cluster PUBLIC ventilator_core worker_core)
add_executable(scale_sim scale_sim.cc)
target_link_libraries(scale_sim PRIVATE virtual_cluster fanmill_flags)
add_executable(sharing_sim sharing_sim.cc)
target_link_libraries(sharing_sim PRIVATE virtual_cluster fanmill_flags)

# The sink's rule for peers with 1,000 hosts, likewise.
add_executable(spread_sim spread_sim.cc ${PROJECT_SOURCE_DIR}/tests/sim/spread.cc)
target_link_libraries(spread_sim PRIVATE sink_core)

# Fleets at sites with queues, quotas and bad nodes, likewise.
if(FANMILL_BUILD_TESTS)
  add_executable(site_sim site_sim.cc)
  target_link_libraries(site_sim PRIVATE simulated_site)
endif()

# Records the samples of a cluster, and replays them through the forecast, for expected_end.py.
add_executable(forecast_tape forecast_tape.cc)
target_link_libraries(forecast_tape PRIVATE fanmill_dashboard_server fanmill_version)

# The rule of a pipeline's costs, on the traces of real workflows.
add_executable(cost_traces cost_traces.cc)
target_link_libraries(cost_traces PRIVATE fanmill_pipeline_rule absl::strings)

# What a step of each machine costs.
find_package(benchmark QUIET)
if(benchmark_FOUND)
  add_executable(nodes_bench nodes_bench.cc)
  target_link_libraries(nodes_bench PRIVATE ventilator_core worker_core sink_core benchmark::benchmark)
endif()

# No test runs these, so they are built only on demand: cmake --build build --target benchmarks
add_custom_target(benchmarks)
foreach(name bare_results bare_splitter cost_traces forecast_tape nodes_bench recovery_bench slow_link slow_sync spawn_bench spread_sim)
  if(TARGET ${name})
    set_target_properties(${name} PROPERTIES EXCLUDE_FROM_ALL ON)
    add_dependencies(benchmarks ${name})
  endif()
endforeach()

# That it still runs and adds up; how fast is judged by hand, on a machine that has nothing else to do.
if(FANMILL_BUILD_TESTS)
  add_test(NAME ring_bench_smoke COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/ring_bench.py
           --tasks 1000 --runs 1 --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
  add_test(NAME compare_smoke COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/compare
           --only one --only guide --runs 1 --peers --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
  add_test(NAME pipelines_smoke COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/pipelines.py
           --tasks 20 --runs 1 --peers ninja --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
  add_test(NAME ageing_smoke COMMAND ${PROJECT_SOURCE_DIR}/tests/run --build ${PROJECT_BINARY_DIR}
           ${CMAKE_CURRENT_SOURCE_DIR}/ageing.py --minutes 0.05 --batches 100 --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
  add_test(NAME scale_sim_smoke COMMAND scale_sim --workers 50 --tasks 5000)
  add_test(NAME tables_test COMMAND ${PROJECT_SOURCE_DIR}/tests/run ${CMAKE_CURRENT_SOURCE_DIR}/tables_test.py)
  set_tests_properties(ring_bench_smoke compare_smoke pipelines_smoke ageing_smoke PROPERTIES
                       RUN_SERIAL TRUE TIMEOUT 120 LABELS cluster)
endif()
