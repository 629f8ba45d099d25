// Costs: gives the tasks of one graph their costs and ranks, and corrects them as tasks end. It
// reads nothing before the first Update, so a run with nothing to do does not pay for it.
#ifndef FANMILL_PIPELINE_COSTS_COSTS_H_
#define FANMILL_PIPELINE_COSTS_COSTS_H_

#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "pipeline/costs/sizes.h"
#include "pipeline/costs/stage_model.h"
#include "pipeline/graph/project.h"

namespace fanmill::pipeline {

// Returns at most kCostMax.
Duration CostOfSeconds(double seconds);

class Costs {
 public:
  // The successes of a stage in this run.
  struct Usage {
    Duration cpu{0};
    Duration run{0};  // of those with a CPU time
    uint64_t retried = 0;
  };

  // The project's present graph outlives it.
  explicit Costs(Project& project) : project_(project) {}

  // Learns from the ended tasks, and writes all costs and ranks. It visits the whole graph.
  void Update();
  bool has_begun() const { return !stages_.empty(); }
  bool is_current() const { return graph_.has_ranks() && ok_count_ == graph_.ok_count(); }

  // The rest REQUIRES that Update has seen the node. A node is a task, or the unknown values of a
  // stage, which stand for TasksOf equal tasks.

  // The task's inputs exist now, so their sizes correct its cost and its rank.
  void OnReady(NodeId task);
  // Update includes this. Their costs depend on how many tasks above them are reused.
  void PriceUnknownValues();
  void SetPeakBytes(NodeId task, uint64_t bytes);
  // Returns the task's sample, without the measurements of its run.
  rows::Sample SampleFor(NodeId task) const;

  // Returns the expectation from before the run, or from the moment when the task became known.
  const std::optional<Estimate>& Expected(NodeId id) const;
  std::optional<Duration> Present(NodeId id) const;
  uint64_t TasksOf(NodeId id) const;  // 0: unknown
  Sizes SizesOf(NodeId id) const;
  uint64_t PeakBytesOf(NodeId task) const {
    return uint64_t{tasks_[dag_[task].index].peak_kib} << 10;
  }
  const StageModel& model(uint32_t stage) const { return stages_[stage].model; }
  const Usage& usage(uint32_t stage) const { return stages_[stage].usage; }

 private:
  struct Entry {
    std::optional<Estimate> expected;
    Prior prior;  // by the present sizes
    uint32_t peak_kib = 0;
    bool is_priced = false;
    bool is_learned = false;
  };
  struct OfStage {
    StageModel model;
    std::optional<Estimate> expected = {};  // for each task of its unknown values
    double new_part = 1;                    // of the tasks of its unknown values
    Usage usage = {};
  };

  void Begin();
  void LearnFrom(NodeId task);
  void PriceTask(NodeId id);
  void PriceValues(NodeId id);
  Duration WeightOf(NodeId id) const;

  Project& project_;
  Graph& graph_ = project_.graph;
  const Dag& dag_ = graph_.dag();
  SizeMeter sizes_{graph_, project_.record};
  std::vector<OfStage> stages_;
  std::deque<Entry> tasks_;
  uint64_t ok_count_ = 0;        // at the last Update
  double seconds_per_byte_ = 0;  // for the order of tasks without a cost
  double longest_seconds_ = 0;   // likewise, if they have no size either
  rows::Success success_;        // It keeps its memory from task to task.
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_COSTS_COSTS_H_
