#include "monitor/page/order_advice.h"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "lib/command/shell_quote.h"
#include "lib/core/printable.h"
#include "lib/core/sketch.h"
#include "monitor/page/replay.h"

namespace fanmill::page {
namespace {

constexpr double kGainShareMin = 0.05;  // of the elapsed time; the replay can miss by as much
constexpr double kGainSecondsMin = 0.1;
constexpr double kAlikeWithin = 1.5;  // times

bool IsWorthAdvice(double elapsed_s, double better_s) {
  return elapsed_s - better_s >= std::max(kGainSecondsMin, kGainShareMin * elapsed_s);
}

// The order depends only on the proportions of the costs, so a common factor does no harm.
bool CostsWereRight(const BatchView& batch) {
  if (!batch.compares_costs || batch.details.underestimated().empty()) return false;
  const Sketch ratios = Sketch::Unpack(batch.details.declared().ratio());
  const pb::Attempt& worst = batch.details.underestimated(0);
  const double worst_s = InSeconds(worst.run_us());
  return worst_s <= kAlikeWithin * InSeconds(ratios.Quantile(0.05)) * InSeconds(worst.cost_us());
}

// Without every attempt, the replay assumes that the right order removes the whole tail.
bool TasksAreAlike(const BatchView& batch) {
  const Sketch times = Sketch::Unpack(batch.details.ok_us());
  return InSeconds(batch.timing.longest_us) <= kAlikeWithin * InSeconds(times.Quantile(0.05));
}

// --expect-from takes a number or `last` for a batch, and a dash starts an option.
std::string JoblogWord(const std::string& path) {
  const bool is_ambiguous = path == "last" || path.starts_with('-') ||
                            path.find_first_not_of("0123456789") == std::string::npos;
  return Printable(ShellQuote(is_ambiguous ? "./" + path : path), kOptionBytesMax);
}

OrderAdvice AdviceFor(const PageFacts& facts, double better_s) {
  const auto better_us = static_cast<uint64_t>(std::llround(better_s * 1e6));
  if (!facts.is_local) return {better_us, absl::StrCat("--expect-from ", facts.report.batch()), ""};
  const bool is_stream =
      facts.joblog.starts_with("/dev/") && !facts.joblog.starts_with("/dev/shm/");
  if (facts.joblog.empty() || is_stream) {
    return {better_us, "--expect-from jobs.tsv", "--joblog jobs.tsv"};
  }
  return {better_us, "--expect-from " + JoblogWord(facts.joblog), ""};
}

}  // namespace

bool MayAdviseOrder(const TimingReport& timing) {
  if (!timing.lower_bound_us.has_value()) return false;
  return IsWorthAdvice(InSeconds(timing.elapsed_us), InSeconds(*timing.lower_bound_us));
}

std::optional<OrderAdvice> AdviseOrder(const BatchView& batch) {
  if (!CanAdvise(batch) || !MayAdviseOrder(batch.timing) || batch.details.longest().empty() ||
      WasStarved(batch) || CostsWereRight(batch) || TasksAreAlike(batch)) {
    return std::nullopt;
  }
  const std::vector<Estimate> estimates = Estimates(batch);
  const auto better = std::ranges::find(estimates, Change::kLongestFirst, &Estimate::change);
  if (better == estimates.end() || !IsWorthAdvice(batch.elapsed_s, better->seconds)) {
    return std::nullopt;
  }
  return AdviceFor(batch.facts, better->seconds);
}

}  // namespace fanmill::page
