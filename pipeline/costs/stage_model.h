// StageModel: all that earlier runs and the ended tasks of this run show about the costs of one
// stage. Times are seconds.
#ifndef FANMILL_PIPELINE_COSTS_STAGE_MODEL_H_
#define FANMILL_PIPELINE_COSTS_STAGE_MODEL_H_

#include <cstdint>
#include <optional>

#include "pipeline/costs/rule.h"
#include "pipeline/graph/history.h"

namespace fanmill::pipeline {

// A task's cost by the earlier runs.
struct Prior {
  std::optional<Estimate> estimate;
  bool is_own = false;  // It stems from the last time of this very task.
};

class StageModel {
 public:
  // The recipe is that of the present script, and the shared bytes are those of the present tasks.
  StageModel(const v1::pipeline::History::Stage& history, uint32_t recipe,
             int64_t shared_bytes = Sizes::kUnknown);

  // `last` is the task's last run, or null. A variant differs from other tasks only by its values.
  Prior PriorOf(Sizes sizes, const v1::pipeline::Sample* last, bool is_variant) const;
  // Returns 0 if it is unknown. It exceeds the known peaks only if these grow with the sizes.
  double PeakBytes(Sizes sizes) const;
  double GrowthOf(const Sizes& sizes) const { return times_.GrowthOf(WithoutReference(sizes)); }
  uint32_t recipe() const { return recipe_; }
  bool has_new_recipe() const { return recipe_ != known_recipe_; }
  size_t known_tasks() const { return known_tasks_; }

  // The sample counts from the next Learn. Its `expected_us` is that of its Prior.
  void AddEnded(v1::pipeline::Sample sample);
  void Learn();
  std::optional<double> Correct(const Sizes& sizes, const Prior& prior) const;

 private:
  double FactorOfEdit(const Samples& own, const Samples& others) const;
  std::optional<Estimate> ByLastTime(const Sizes& sizes, const v1::pipeline::Sample& last,
                                     bool is_variant) const;
  Sizes WithoutReference(Sizes sizes) const;
  CostRule TimesOf(const Samples& samples) const;

  uint32_t recipe_;
  int64_t shared_bytes_;
  uint32_t known_recipe_ = 0;  // of `times_`
  double edit_factor_ = 1;     // from the times of another recipe to those of the known one
  bool has_borrowed_ = false;  // `times_` has such times too.
  size_t known_tasks_ = 0;
  CostRule times_;
  CostRule peaks_;
  double peak_bytes_ = 0;

  Samples ended_;
  bool has_news_ = false;
  CostRule ended_times_;
  double expected_sum_ = 0;  // These two cover the usual tasks in `ended_`.
  double real_sum_ = 0;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_COSTS_STAGE_MODEL_H_
