#include "pipeline/costs/rule.h"

#include <algorithm>
#include <cmath>
#include <functional>
#include <numeric>

namespace fanmill::pipeline {
namespace {

constexpr double kCorrelationMin = 0.75;
constexpr double kNearRatio = 1.25;  // of two sizes
constexpr double kDiverseRatio = 1.5;
constexpr double kFarRatio = 3;
constexpr double kProportionRatioMax = 2000;
constexpr double kSharedRatioMin = 10;  // Own inputs that are so much smaller may be mere settings.
constexpr double kOtherDataRatio = 50;  // of inputs and their sources
constexpr size_t kTasksPerAccident = 20;
constexpr double kRiseMin = 0.05;  // of the mean
constexpr double kScatterMin = 0.3;
constexpr double kNoiseSeconds = 0.002;
constexpr double kStartSeconds = 0.01;  // A script needs this time for no bytes.

// The fraction by which a line misses the values.
double ErrorOfLine(std::span<const Observation> all, double base, double slope) {
  double missed = 0;
  double sum = 0;
  for (const auto& [size, value] : all) {
    missed += std::abs(base + slope * size - value);
    sum += value;
  }
  return sum > 0 ? missed / sum : 0;
}

// Returns the factor by which the value lies outside all that its two neighbours explain.
double OddnessOf(const Observation& own, const Observation& one, const Observation& other) {
  const auto scaled = [&](const Observation& near) {
    return near.value * (own.size + 1) / (near.size + 1);
  };
  const auto [low, high] = std::minmax({one.value, other.value, scaled(one), scaled(other)});
  const double value = own.value + kStartSeconds;
  return std::max({1.0, value / (high + kStartSeconds), (low + kStartSeconds) / value});
}

// Odd values that occur more often are a part of the work, such as the slow setting of a sweep.
std::vector<Observation> WithoutAccidents(std::span<const Observation> all) {
  const std::vector<bool> is_odd = FindOdd(all);
  std::vector<double> odd;
  for (size_t i = 0; i < all.size(); ++i) {
    if (is_odd[i]) odd.push_back(all[i].value);
  }
  std::ranges::sort(odd, std::greater());
  const size_t most = std::max<size_t>(all.size() / kTasksPerAccident, 1);
  const double kept_below = odd.size() > most ? kOddRatio * odd[most] : 0;
  std::vector<Observation> usual;
  for (size_t i = 0; i < all.size(); ++i) {
    if (!is_odd[i] || all[i].value < kept_below) usual.push_back(all[i]);
  }
  return usual;
}

CostLine LineOver(std::span<const CostRule::Known> tasks, int64_t Sizes::*kind) {
  std::vector<Observation> all;
  for (const auto& [sizes, value] : tasks) {
    const int64_t size = kind == nullptr ? 0 : sizes.*kind;
    if (size != Sizes::kUnknown) all.push_back({static_cast<double>(size), value});
  }
  return CostLine(all);
}

}  // namespace

std::vector<bool> FindOdd(std::span<const Observation> all) {
  const size_t count = all.size();
  std::vector<bool> is_odd(count);
  if (count < 3) return is_odd;
  std::vector<size_t> order(count);
  std::iota(order.begin(), order.end(), 0);
  std::ranges::sort(order, {}, [&](size_t i) { return std::pair(all[i].size, i); });
  std::vector<double> oddness(count);
  for (size_t i = 0; i < count; ++i) {
    // The three in a row that have the most similar sizes contain its neighbours.
    const auto width = [&](size_t from) {
      return (all[order[from + 2]].size + 1) / (all[order[from]].size + 1);
    };
    size_t first = std::clamp<size_t>(i, 1, count - 2) - 1;
    for (const size_t other : {std::max<size_t>(i, 2) - 2, std::min(i, count - 3)}) {
      if (width(other) * kDiverseRatio < width(first)) first = other;
    }
    oddness[order[i]] = OddnessOf(all[order[i]], all[order[first + (i - first + 1) % 3]],
                                  all[order[first + (i - first + 2) % 3]]);
  }
  // In a stage whose times vary widely, a long task is a usual part of the work.
  std::vector<double> sorted = oddness;
  const auto usual = sorted.begin() + static_cast<ptrdiff_t>((count - 1) * 3 / 4);
  std::ranges::nth_element(sorted, usual);
  for (size_t i = 0; i < count; ++i) is_odd[i] = oddness[i] > kOddRatio * *usual * *usual;
  return is_odd;
}

CostLine::CostLine(std::span<const Observation> all) {
  const std::vector<Observation> usual = WithoutAccidents(all);
  if (usual.empty()) return;
  count_ = static_cast<double>(usual.size());
  smallest_ = std::ranges::min(usual, {}, &Observation::size).size;
  largest_ = std::ranges::max(usual, {}, &Observation::size).size;
  double mean_size = 0;
  for (const auto& [size, value] : usual) {
    mean_size += size / count_;
    mean_ += value / count_;
  }
  double of_sizes = 0;  // These three are the sums of squares and products around the means.
  double of_values = 0;
  double of_both = 0;
  for (const auto& [size, value] : usual) {
    of_sizes += (size - mean_size) * (size - mean_size);
    of_values += (value - mean_) * (value - mean_);
    of_both += (size - mean_size) * (value - mean_);
  }
  const bool is_diverse = largest_ > kDiverseRatio * smallest_;
  const double slope = is_diverse ? of_both / of_sizes : 0;
  const auto slope_from = [&](double base) {
    return mean_size > 0 ? (mean_ - base) / mean_size : 0;
  };
  const double start = mean_size > 0 ? std::min(mean_, kStartSeconds) : mean_;
  const double mean_error = ErrorOfLine(usual, mean_, 0);
  const double proportion_error = ErrorOfLine(usual, start, slope_from(start));
  // With similar sizes, only very steady times show that sizes do not matter.
  const bool is_steady =
      count_ >= 3 && largest_ > kNearRatio * smallest_ && 3 * mean_error < proportion_error;
  base_ = mean_;
  if (of_both >= kCorrelationMin * std::sqrt(of_sizes * of_values) &&
      slope * (largest_ - smallest_) > std::max(kRiseMin * mean_, kNoiseSeconds)) {
    shape_ = Shape::kProven;
    base_ = std::max(mean_ - slope * mean_size, 0.0);
    // Many programs get slower for each byte as their data outgrows a cache.
    if (count_ > 3)
      sure_slope_ =
          slope - std::sqrt(std::max(of_values - slope * of_both, 0.0) / (count_ - 2) / of_sizes);
  } else if (is_diverse ? proportion_error < 0.8 * mean_error : !is_steady) {
    shape_ = Shape::kProportion;
    base_ = start;
  }
  slope_ = slope_from(base_);
  error_ = ErrorOfLine(usual, base_, slope_);
  whole_error_ = std::max(error_, ErrorOfLine(all, base_, slope_));
}

bool CostLine::IsNearKnown(double size) const {
  return size <= kNearRatio * largest_ && kNearRatio * size >= smallest_;
}

std::optional<Estimate> CostLine::At(double size) const {
  using enum v1::pipeline::Guess;
  const double growth = std::max(size / std::max(largest_, 1.0), 1.0);
  if (shape_ == Shape::kProportion && growth > kProportionRatioMax) return std::nullopt;
  const double value =
      base_ + slope_ * size + std::max(sure_slope_ - slope_, 0.0) * std::max(size - largest_, 0.0);
  const double distance = std::log(growth);
  const double doubt = 0.3 / count_ + 0.04 * distance * distance;
  double low = value / (1.1 + error_ + doubt);
  double high = value * (1.25 + whole_error_ + doubt + 0.2 * distance);
  if (shape_ == Shape::kProportion) {
    low = std::min(low, mean_);
    high = std::max(high, mean_);
  }
  // The noise of the small tasks may hide a slope.
  if (slope_ == 0) high += (error_ * mean_ + kNoiseSeconds) * (growth - 1);
  Guess guess = error_ > kScatterMin ? GUESS_SCATTER : NO_GUESS;
  const bool is_new = count_ > 1 ? !IsNearKnown(size) : std::abs(size - largest_) > largest_ / 100;
  if (is_new && (shape_ == Shape::kProportion || count_ < 3)) guess = GUESS_FEW_SIZES;
  if (growth > kFarRatio) guess = GUESS_FAR_BEYOND;
  return Estimate{static_cast<float>(value), static_cast<float>(low), static_cast<float>(high),
                  guess};
}

CostRule::CostRule(std::span<const Known> tasks)
    : by_inputs_(LineOver(tasks, &Sizes::inputs)),
      by_sources_(LineOver(tasks, &Sizes::sources)),
      by_shared_(LineOver(tasks, &Sizes::shared)),
      unsized_(LineOver(tasks, nullptr)),
      has_one_task_(tasks.size() == 1) {}

std::optional<Estimate> CostRule::At(const Sizes& sizes) const {
  const Choice choice = Choose(sizes);
  if (!choice.line.Serves(choice.size)) return std::nullopt;
  std::optional<Estimate> estimate = choice.line.At(static_cast<double>(choice.size));
  if (!estimate) return estimate;
  const auto doubt = [&](Guess guess) { estimate->guess = std::max(estimate->guess, guess); };
  if (&choice.line == &unsized_ && (sizes.Best() != Sizes::kUnknown || by_inputs_.Serves(0)))
    doubt(v1::pipeline::GUESS_NO_SIZES);
  if (&choice.line == &by_sources_ && by_inputs_.Serves(0) && !by_sources_.is_proven()) {
    // The sources only name the data, as a list of downloads does.
    if (by_inputs_.largest() > kOtherDataRatio * by_sources_.largest())
      doubt(v1::pipeline::GUESS_NO_SIZES);
    // A task that reads a small summary, as a plot does, spends most of its time on its start.
    if (has_one_task_ && kOtherDataRatio * by_inputs_.largest() < by_sources_.largest())
      estimate->value = static_cast<float>(by_sources_.mean());
  }
  if (const double growth = SharedGrowthOf(sizes);
      growth > kNearRatio && &choice.line != &by_shared_) {
    doubt(growth > kFarRatio ? v1::pipeline::GUESS_FAR_BEYOND : v1::pipeline::GUESS_FEW_SIZES);
    estimate->high *= static_cast<float>(std::min(growth, kProportionRatioMax));
  }
  return estimate;
}

double CostRule::GrowthOf(const Sizes& sizes) const {
  const Choice choice = Choose(sizes);
  return std::max(choice.line.GrowthOf(choice.size), SharedGrowthOf(sizes));
}

double CostRule::SharedGrowthOf(const Sizes& sizes) const {
  return sizes.shared > sizes.Best() ? by_shared_.GrowthOf(sizes.shared) : 0;
}

// The inputs are nearer to the task than their sources, but may be only a short form of them.
CostRule::Choice CostRule::Choose(const Sizes& sizes) const {
  const bool has_inputs = by_inputs_.Serves(sizes.inputs);
  const bool takes_sources =
      by_sources_.Serves(sizes.sources) &&
      (!has_inputs || (by_sources_.is_proven() && 2 * by_sources_.error() < by_inputs_.error()));
  const Choice own = takes_sources ? Choice{by_sources_, sizes.sources}
                     : has_inputs  ? Choice{by_inputs_, sizes.inputs}
                                   : Choice{unsized_, 0};
  const auto size = static_cast<double>(own.size);
  const auto shared = static_cast<double>(sizes.shared);
  const bool takes_shared = by_shared_.Serves(sizes.shared) && shared > kSharedRatioMin * size &&
                            !own.line.is_proven() && own.line.IsNearKnown(size) &&
                            (by_shared_.is_proven() || !by_shared_.IsNearKnown(shared));
  return takes_shared ? Choice{by_shared_, sizes.shared} : own;
}

}  // namespace fanmill::pipeline
