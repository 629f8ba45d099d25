#include "cli/pipeline/costs/stage_model.h"

#include <algorithm>
#include <cstdlib>
#include <utility>
#include <vector>

namespace fanmill::pipeline {
namespace {

using v1::pipeline::Sample;

constexpr float kUnsureRatio = 2;
// Ended tasks correct a long task only once they add up to about this part of it.
constexpr double kEvidenceMin = 0.02;

double SecondsOf(int64_t us) { return static_cast<double>(us) / 1e6; }

template <typename Range>
CostRule TimesOf(const Range& samples) {
  std::vector<CostRule::Known> tasks;
  tasks.reserve(samples.size());
  for (const Sample& sample : samples)
    tasks.push_back({SizesOf(sample), SecondsOf(sample.run_us())});
  return CostRule(tasks);
}

bool AreAlike(int64_t size, int64_t other) {
  return size == Sizes::kUnknown || other == Sizes::kUnknown ||
         std::abs(size - other) <= size / 100;
}

}  // namespace

Sizes SizesOf(const Sample& sample) {
  return {sample.has_input_bytes() ? sample.input_bytes() : Sizes::kUnknown,
          sample.has_source_bytes() ? sample.source_bytes() : Sizes::kUnknown,
          sample.has_shared_bytes() ? sample.shared_bytes() : Sizes::kUnknown};
}

StageModel::StageModel(const v1::pipeline::History::Stage& history, uint32_t recipe)
    : recipe_(recipe), known_tasks_(history.samples_size()), times_(TimesOf(history.samples())) {
  std::vector<CostRule::Known> peaks;
  for (const Sample& sample : history.samples()) {
    known_recipe_ = sample.recipe();
    if (sample.peak_bytes() == 0) continue;
    peaks.push_back({SizesOf(sample), static_cast<double>(sample.peak_bytes())});
    peak_bytes_ = std::max(peak_bytes_, peaks.back().value);
  }
  peaks_ = CostRule(peaks);
}

Prior StageModel::PriorOf(const Sizes& sizes, const Sample* last, bool is_variant) const {
  Prior prior{times_.At(sizes)};
  if (!prior.estimate) return prior;
  Estimate& estimate = *prior.estimate;
  if (last != nullptr && last->recipe() == known_recipe_) {
    Sizes then = SizesOf(*last);
    if (sizes.inputs == Sizes::kUnknown) then.inputs = Sizes::kUnknown;
    if (sizes.sources == Sizes::kUnknown) then.sources = Sizes::kUnknown;
    const float usual = times_.At(then).value_or(Estimate()).value;
    prior.is_own = usual > 0 && (is_variant || (AreAlike(sizes.inputs, then.inputs) &&
                                                AreAlike(sizes.sources, then.sources)));
    if (prior.is_own) {
      const Estimate of_stage = std::exchange(
          estimate, estimate.Times(static_cast<float>(SecondsOf(last->run_us())) / usual));
      // Its last time may have been an accident.
      estimate.low = std::min(estimate.low, of_stage.value);
      if (estimate.guess == v1::pipeline::GUESS_SCATTER) estimate.guess = v1::pipeline::NO_GUESS;
    }
  }
  if (known_recipe_ != 0 && known_recipe_ != recipe_) estimate.guess = v1::pipeline::GUESS_CHANGED;
  if (estimate.guess == v1::pipeline::GUESS_CHANGED ||
      estimate.guess == v1::pipeline::GUESS_NO_SIZES) {
    estimate.low /= kUnsureRatio;
    estimate.high *= kUnsureRatio;
  }
  return prior;
}

double StageModel::PeakBytes(const Sizes& sizes) const {
  return peaks_.Grows(sizes) ? peaks_.At(sizes).value_or(Estimate()).value : peak_bytes_;
}

void StageModel::AddEnded(Sample sample) {
  has_news_ = true;
  ended_.push_back(std::move(sample));
  if (ended_.size() >= 4 * kSamplesPerStageMax) KeepAnySamples(ended_);
}

void StageModel::Learn() {
  if (!std::exchange(has_news_, false)) return;
  if (ended_.size() > kSamplesPerStageMax) KeepAnySamples(ended_);
  ended_times_ = TimesOf(ended_);
  std::vector<Observation> pairs;
  for (const Sample& sample : ended_) {
    if (sample.has_expected_us())
      pairs.push_back({static_cast<double>(sample.expected_us()), SecondsOf(sample.run_us())});
  }
  const std::vector<bool> is_odd = FindOdd(pairs);
  expected_sum_ = real_sum_ = 0;
  for (size_t i = 0; i < pairs.size(); ++i) {
    if (is_odd[i]) continue;
    expected_sum_ += pairs[i].size / 1e6;
    real_sum_ += pairs[i].value;
  }
}

std::optional<double> StageModel::Correct(const Sizes& sizes, const Prior& prior) const {
  const std::optional<Estimate> fresh = ended_times_.At(sizes);
  if (!prior.estimate) return fresh ? std::optional<double>(fresh->value) : std::nullopt;
  const bool lacks_sizes = prior.estimate->guess == v1::pipeline::GUESS_NO_SIZES;
  if (fresh && !prior.is_own && (fresh->guess == v1::pipeline::NO_GUESS || lacks_sizes))
    return fresh->value;
  const double value = prior.estimate->value;
  const double damping = kEvidenceMin * value;
  return value > 0 ? value * (real_sum_ + damping) / (expected_sum_ + damping) : 0;
}

}  // namespace fanmill::pipeline
