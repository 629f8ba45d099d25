// CostRule: learns the time of a stage's tasks, or their memory, as a straight line over their
// sizes. Its ranges come from experience, and are no confidence intervals. Pure.
#ifndef FANMILL_PIPELINE_COSTS_RULE_H_
#define FANMILL_PIPELINE_COSTS_RULE_H_

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "proto/pipeline.pb.h"

namespace fanmill::pipeline {

using Guess = v1::pipeline::Guess;

// All are bytes. The first two omit the files that all tasks share, unless the task has no others.
struct Sizes {
  static constexpr int64_t kUnknown = -1;

  int64_t Best() const { return inputs != kUnknown ? inputs : sources; }
  bool operator==(const Sizes&) const = default;

  int64_t inputs = kUnknown;   // of the task itself
  int64_t sources = kUnknown;  // above its inputs
  int64_t shared = kUnknown;   // the omitted sources
};

struct Estimate {
  Estimate Times(float factor) const {
    return {value * factor, low * factor, high * factor, guess};
  }

  float value = 0;
  float low = 0;
  float high = 0;
  Guess guess = v1::pipeline::NO_GUESS;
};

struct Observation {
  double size;
  double value;
};

inline constexpr double kOddRatio = 2.5;

// Marks the values that are far from those of the nearest sizes, whether or not sizes matter.
std::vector<bool> FindOdd(std::span<const Observation> all);

// The values over one kind of size, without rare odd ones.
class CostLine {
 public:
  CostLine() = default;
  explicit CostLine(std::span<const Observation> all);

  // Returns nothing if a mere proportion would have to reach too far. REQUIRES: Serves(size)
  std::optional<Estimate> At(double size) const;
  bool Serves(int64_t size) const { return count_ > 0 && size != Sizes::kUnknown; }
  bool IsNearKnown(double size) const;
  bool is_proven() const { return shape_ == Shape::kProven; }
  double GrowthOf(int64_t size) const {
    return size > 0 && largest_ > 0 ? static_cast<double>(size) / largest_ : 0;
  }
  double mean() const { return mean_; }
  double error() const { return error_; }
  double largest() const { return largest_; }

 private:
  enum class Shape : uint8_t { kMean, kProportion, kProven };

  Shape shape_ = Shape::kMean;
  double count_ = 0;
  double smallest_ = 0;
  double largest_ = 0;
  double mean_ = 0;
  double base_ = 0;
  double slope_ = 0;
  double sure_slope_ = 0;   // If it is steeper, it counts beyond the largest size.
  double error_ = 0;        // the mean miss, as a part of the mean
  double whole_error_ = 0;  // with the odd values
};

class CostRule {
 public:
  struct Known {
    Sizes sizes;
    double value;  // seconds or bytes
  };

  CostRule() = default;
  explicit CostRule(std::span<const Known> tasks);

  std::optional<Estimate> At(const Sizes& sizes) const;
  // Returns true if the known tasks prove that the value grows with these sizes.
  bool Grows(const Sizes& sizes) const { return Choose(sizes).line.is_proven(); }
  // Returns the size over the largest known one, or 0 if either is unknown.
  double GrowthOf(const Sizes& sizes) const;

 private:
  struct Choice {
    const CostLine& line;
    int64_t size;
  };

  Choice Choose(const Sizes& sizes) const;
  double SharedGrowthOf(const Sizes& sizes) const;

  CostLine by_inputs_;
  CostLine by_sources_;
  CostLine by_shared_;
  CostLine unsized_;  // It has all tasks, with the size 0.
  bool has_one_task_ = false;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_COSTS_RULE_H_
