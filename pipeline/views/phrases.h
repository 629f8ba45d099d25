// The figures and phrases that the views of a pipeline share. All returned text is printable.
#ifndef FANMILL_PIPELINE_VIEWS_PHRASES_H_
#define FANMILL_PIPELINE_VIEWS_PHRASES_H_

#include <algorithm>
#include <numeric>
#include <string>
#include <vector>

#include "pipeline/views/status.h"

namespace fanmill::pipeline::views {

using v1::pipeline::Guess;
using v1::pipeline::Link;
using v1::pipeline::Point;
using v1::pipeline::StageCosts;
using v1::pipeline::StageSummary;
using Texts = std::vector<std::string>;

inline constexpr size_t kNameBytesShown = 100;  // also of an id
inline constexpr size_t kTextBytesShown = 1000;
inline constexpr size_t kListedMax = 10;  // names in a list, and causes

// A negative time becomes 0. The views calculate in seconds, so that no sum overflows.
inline double ToSeconds(int64_t us) { return std::clamp(static_cast<double>(us) / 1e6, 0.0, 1e12); }
// Returns the least possible time on the slots of the run.
double BoundSeconds(const Summary& summary);

// Returns the `most` indices below `count` that have the highest score, in ascending order.
template <typename Score>
std::vector<int> BestIndices(int count, int most, Score score) {
  std::vector<int> indices(count);
  std::iota(indices.begin(), indices.end(), 0);
  std::stable_sort(indices.begin(), indices.end(),
                   [&](int a, int b) { return score(a) > score(b); });
  indices.resize(std::clamp(most, 0, count));
  std::sort(indices.begin(), indices.end());
  return indices;
}

// Adds up the counts of all stages, except for those in `omitted`, which must ascend.
StageSummary SumOfStages(const Summary& summary, const std::vector<int>& omitted = {});

// Returns the number of tasks that have run, as a divisor: it is at least 1.
inline double TasksRun(const StageSummary& stage) {
  return std::max(static_cast<double>(stage.ok() + stage.failed()), 1.0);
}

// Returns the number of reused tasks without the accepted ones.
inline uint64_t ReusedOnly(const StageSummary& stage) {
  return stage.reused() - std::min(stage.reused(), stage.accepted());
}

// An unknown state counts as stopped.
Summary::State StateOf(const Summary& summary);
const char* StateName(const Summary& summary);
std::string TimeText(double seconds);             // "2 min 14 s"
std::string ElapsedText(const Summary& summary);  // "elapsed 4.00 s, expected 3.00 s"
// Continues the expected time: it names what that omits, and why `plan` had another one.
std::string ExpectedNote(const Summary& summary);
// Returns a text such as "1 failed, 3 ok, 2 reused".
std::string CountsText(const Summary& summary, const StageSummary& stage);
// Returns a text such as "with --set N=1", or "" for a run without that option.
std::string SettingText(const Summary& summary);
// Lists the first of `count` names: "a, b and 7 more".
std::string ListText(const Texts& names, uint64_t count);
// Returns a line for each of the first causes, for the skipped tasks, and for changed files.
Texts FailureLines(const Summary& summary);
// Returns a line for each row, and omits empty columns. REQUIRES: the rows have equal sizes.
Texts AlignColumns(const std::vector<Texts>& rows);
std::string JoinLines(const Texts& lines);  // ends each with a newline

}  // namespace fanmill::pipeline::views

#endif  // FANMILL_PIPELINE_VIEWS_PHRASES_H_
