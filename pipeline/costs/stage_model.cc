#include "pipeline/costs/stage_model.h"

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <utility>
#include <vector>

namespace fanmill::pipeline {
namespace {

using v1::pipeline::Sample;
using enum v1::pipeline::Guess;

constexpr float kUnsureRatio = 2;
constexpr double kEditFactorMax = 1e4;
// Ended tasks correct a long task only once they add up to about this part of it.
constexpr double kEvidenceMin = 0.02;

double SecondsOf(int64_t us) { return static_cast<double>(us) / 1e6; }

bool AreAlike(int64_t size, int64_t other) {
  return size == Sizes::kUnknown || other == Sizes::kUnknown ||
         std::abs(size - other) <= size / 100;
}

Sizes SizesIn(const Sample& sample) {
  return {sample.has_input_bytes() ? sample.input_bytes() : Sizes::kUnknown,
          sample.has_source_bytes() ? sample.source_bytes() : Sizes::kUnknown,
          sample.has_shared_bytes() ? sample.shared_bytes() : Sizes::kUnknown};
}

int64_t LargestOf(const Samples& samples) {
  int64_t largest = 0;
  for (const Sample& sample : samples) largest = std::max(largest, SizesIn(sample).Best());
  return largest;
}

}  // namespace

StageModel::StageModel(const v1::pipeline::History::Stage& history, uint32_t recipe,
                       int64_t shared_bytes)
    : recipe_(recipe), shared_bytes_(shared_bytes) {
  if (history.samples().empty()) return;
  const bool is_known = std::ranges::count(history.samples(), recipe, &Sample::recipe) > 0;
  known_recipe_ = is_known ? recipe : history.samples(0).recipe();
  Samples own;
  Samples others;
  for (const Sample& sample : history.samples()) {
    (sample.recipe() == known_recipe_ ? own : others).push_back(sample);
    if (shared_bytes_ == Sizes::kUnknown) shared_bytes_ = SizesIn(sample).shared;
  }
  std::vector<CostRule::Known> peaks;
  for (const Sample& sample : own) {
    if (sample.peak_bytes() == 0) continue;
    peaks.push_back({WithoutReference(SizesIn(sample)), static_cast<double>(sample.peak_bytes())});
    peak_bytes_ = std::max(peak_bytes_, peaks.back().value);
  }
  peaks_ = CostRule(peaks);
  // After an edit and a short trial, the old samples still show the effect of the sizes.
  edit_factor_ = FactorOfEdit(own, others);
  if (own.size() < others.size() && (own.size() < 3 || LargestOf(own) < LargestOf(others) / 2)) {
    has_borrowed_ = others[0].recipe() != 0;
    for (Sample& sample : others)
      sample.set_run_us(std::llround(static_cast<double>(sample.run_us()) * edit_factor_));
    own.insert(own.end(), others.begin(), others.end());
  }
  known_tasks_ = own.size();
  times_ = TimesOf(own);
}

// Returns the factor by which the samples take longer than the same or similar ones of the others.
double StageModel::FactorOfEdit(const Samples& own, const Samples& others) const {
  const CostRule before = TimesOf(others);
  double old_sum = kEvidenceMin * before.At({}).value_or(Estimate()).value;
  double new_sum = old_sum;
  for (const Sample& sample : own) {
    const auto same = std::ranges::find_if(others, [&](const Sample& other) {
      return other.task() == sample.task() &&
             AreAlike(SizesIn(other).Best(), SizesIn(sample).Best());
    });
    const std::optional<Estimate> similar = before.At(WithoutReference(SizesIn(sample)));
    if (!similar || others[0].recipe() == 0 ||
        (same == others.end() && similar->guess == GUESS_SCATTER))
      continue;
    old_sum += same != others.end() ? SecondsOf(same->run_us()) : similar->value;
    new_sum += SecondsOf(sample.run_us());
  }
  return old_sum > 0 && known_recipe_ != 0 ? std::min(new_sum / old_sum, kEditFactorMax) : 1;
}

Prior StageModel::PriorOf(Sizes sizes, const Sample* last, bool is_variant) const {
  sizes = WithoutReference(sizes);
  Prior prior{times_.At(sizes)};
  bool is_changed = has_borrowed_;
  if (const auto own = last != nullptr ? ByLastTime(sizes, *last, is_variant) : std::nullopt) {
    prior = {own, true};
    is_changed = last->recipe() != 0 && last->recipe() != recipe_;
  }
  if (!prior.estimate) return prior;
  Estimate& estimate = *prior.estimate;
  if (is_changed || (known_recipe_ != 0 && known_recipe_ != recipe_))
    estimate.guess = GUESS_CHANGED;
  if (estimate.guess == GUESS_CHANGED || estimate.guess == GUESS_NO_SIZES) {
    estimate.low /= kUnsureRatio;
    estimate.high *= kUnsureRatio;
  }
  return prior;
}

// Returns nothing if the stage's rule knows better.
std::optional<Estimate> StageModel::ByLastTime(const Sizes& sizes, const Sample& last,
                                               bool is_variant) const {
  Sizes then = WithoutReference(SizesIn(last));
  const bool lacks_sizes = then.Best() == Sizes::kUnknown && sizes.Best() != Sizes::kUnknown;
  if (sizes.inputs == Sizes::kUnknown) then.inputs = Sizes::kUnknown;
  if (sizes.sources == Sizes::kUnknown) then.sources = Sizes::kUnknown;
  const bool is_outdated = last.recipe() != known_recipe_;
  const std::optional<Estimate> by_rule = times_.At(sizes);
  if (!is_variant &&
      (!AreAlike(sizes.inputs, then.inputs) || !AreAlike(sizes.sources, then.sources) ||
       (is_outdated && !has_borrowed_ && by_rule && by_rule->guess == NO_GUESS)))
    return std::nullopt;
  const Estimate usual = times_.At(then).value_or(Estimate());
  const std::optional<Estimate> now = lacks_sizes ? usual : by_rule;
  if (!now || usual.value <= 0) return std::nullopt;
  const double factor = SecondsOf(last.run_us()) * (is_outdated ? edit_factor_ : 1) / usual.value;
  Estimate own = now->Times(static_cast<float>(factor));
  if (own.guess == GUESS_SCATTER) own.guess = NO_GUESS;
  if (lacks_sizes) own.guess = GUESS_NO_SIZES;
  if (factor > kOddRatio && !is_variant) {  // Its last time may have been an accident.
    own.low = now->low;
    own.guess = std::max(own.guess, GUESS_SCATTER);
  }
  return own;
}

// With a single task, nothing shows which of the files that its values name is a reference.
Sizes StageModel::WithoutReference(Sizes sizes) const {
  if (sizes.shared != Sizes::kUnknown || shared_bytes_ <= 0 || sizes.sources <= shared_bytes_)
    return sizes;
  const int64_t own = sizes.sources - shared_bytes_;
  return {sizes.inputs == sizes.sources ? own : sizes.inputs, own, shared_bytes_};
}

CostRule StageModel::TimesOf(const Samples& samples) const {
  std::vector<CostRule::Known> tasks;
  tasks.reserve(samples.size());
  for (const Sample& sample : samples)
    tasks.push_back({WithoutReference(SizesIn(sample)), SecondsOf(sample.run_us())});
  return CostRule(tasks);
}

double StageModel::PeakBytes(Sizes sizes) const {
  sizes = WithoutReference(sizes);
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
  const std::optional<Estimate> fresh = ended_times_.At(WithoutReference(sizes));
  if (!prior.estimate) return fresh ? std::optional<double>(fresh->value) : std::nullopt;
  const bool lacks_sizes = prior.estimate->guess == GUESS_NO_SIZES;
  if (fresh && !prior.is_own && (fresh->guess <= GUESS_SCATTER || lacks_sizes)) return fresh->value;
  const double value = prior.estimate->value;
  const double damping = kEvidenceMin * value;
  return value > 0 ? value * (real_sum_ + damping) / (expected_sum_ + damping) : 0;
}

}  // namespace fanmill::pipeline
