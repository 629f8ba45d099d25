// Summaries of pipelines that never ran.
#ifndef FANMILL_TESTS_PAGE_MADE_PIPELINE_H_
#define FANMILL_TESTS_PAGE_MADE_PIPELINE_H_

#include <string>

#include "pipeline/views/status.h"

namespace fanmill::pipeline {

// Each link waits for 2 s, runs for 7 s, and has 1 s of overhead. All names end with `text`.
inline Summary MakePipeline(int stages, int64_t links, const std::string& text = "") {
  constexpr int64_t kSecond = 1'000'000;
  Summary summary;
  summary.set_state(Summary::DONE);
  summary.set_file("/data/pipeline.toml" + text);
  summary.set_host("node1" + text);
  summary.set_slots(4);
  summary.set_elapsed_us(links * 10 * kSecond);
  summary.set_expected_us(links * 9 * kSecond);
  summary.set_critical_path_us(links * 7 * kSecond);
  summary.set_work_us(links * 14 * kSecond);
  for (int i = 0; i < stages; ++i) summary.add_stages()->set_name("s" + std::to_string(i) + text);
  for (int64_t i = 0; i < links; ++i) {
    auto& link = *summary.add_chain();
    link.set_id("t" + std::to_string(i) + text);
    link.set_stage(i * stages / links);
    link.set_start_us((i * 10 + 2) * kSecond);
    link.set_waited_us(2 * kSecond);
    link.set_run_us(7 * kSecond);
    link.set_overhead_us(kSecond);
    auto& stage = *summary.mutable_stages(link.stage());
    if (stage.ok() == 0) stage.set_start_us(link.start_us());
    stage.set_end_us((i + 1) * 10 * kSecond);
    stage.set_work_us(stage.work_us() + 14 * kSecond);
    stage.set_ok(stage.ok() + 2);
    stage.set_tasks(stage.ok());
  }
  return summary;
}

// Adds a task to the chart of a stage. A negative size is unknown.
inline auto& AddPoint(Summary& summary, int stage, const std::string& id, int64_t bytes,
                      int64_t run_us, int64_t expected_us) {
  auto& point = *summary.mutable_stages(stage)->mutable_costs()->add_points();
  point.set_id(id);
  if (bytes >= 0) point.set_bytes(bytes);
  point.set_run_us(run_us);
  point.set_expected_us(expected_us);
  return point;
}

// Gives the stages costs. Their sizes are in turn usual, of all kinds, equal, and a single one.
inline void AddCosts(Summary& summary, const std::string& text = "") {
  summary.set_replayed_us(summary.elapsed_us());
  for (int stage = 0; stage < summary.stages_size(); ++stage) {
    auto& costs = *summary.mutable_stages(stage)->mutable_costs();
    costs.set_expected_work_us(summary.stages(stage).work_us() / 2);
    costs.set_measured_us(summary.stages(stage).work_us());
    costs.set_cpu_us(costs.measured_us() * (stage == 0 ? 2 : 1));
    costs.set_memory_bytes(stage == 1 ? uint64_t{8} << 30 : 0);
    costs.set_peak_bytes(300 << 20);
    for (int64_t i = 0; i < (stage % 4 == 3 ? 1 : 12); ++i) {
      const int64_t sizes[] = {(i + 2) << 20, i < 2 ? i - 1 : int64_t{1} << 3 * i, 5000, 0};
      const int64_t bytes = sizes[stage % 4];
      const int64_t time = 9000 + bytes / 2;
      auto& point = AddPoint(summary, stage, "t" + std::to_string(i) + text, bytes,
                             time * (i == 4 ? 60 : 9 + i % 4) / 10, time);
      point.set_is_odd(i == 4);
      point.set_has_failed(i == 7 && summary.stages(stage).failed() > 0);
    }
  }
}

// Adds a failed task to the first stage.
inline void AddFailure(Summary& summary, const std::string& id, const std::string& cause) {
  summary.set_state(Summary::FAILED);
  auto& failure = *summary.add_failures();
  failure.set_id(id);
  failure.set_cause(cause);
  auto& stage = *summary.mutable_stages(0);
  stage.set_failed(stage.failed() + 1);
  stage.set_tasks(stage.tasks() + 1);
}

}  // namespace fanmill::pipeline

#endif  // FANMILL_TESTS_PAGE_MADE_PIPELINE_H_
