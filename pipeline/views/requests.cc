#include "pipeline/views/requests.h"

#include <cmath>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "lib/core/count_text.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/core/size_text.h"
#include "lib/report/needs_use.h"

namespace fanmill::pipeline::views {
namespace {

constexpr double kAdvisedSecondsMin = 0.25;  // A shorter task mostly starts and ends.
constexpr double kCpusTolerance = 0.3;
constexpr uint64_t kAdvisedBytesMin = 256 << 20;

struct Proposal {
  std::string finding;  // It continues "Stage NAME".
  std::string value;
};

bool HasLongTasks(const StageSummary& stage) {
  return ToSeconds(stage.costs().measured_us()) / TasksRun(stage) >= kAdvisedSecondsMin;
}

// The needs of a task that has not succeeded are not known.
bool MayNeedLess(const StageSummary& stage) { return stage.ok() + stage.reused() == stage.tasks(); }

// A task with larger inputs may need more.
std::string ForSizes(const StageSummary& stage) {
  int64_t largest = 0;
  for (const Point& point : stage.costs().points()) largest = std::max(largest, point.bytes());
  return largest > 0 ? "; for inputs of up to " + SizeText(largest) + "," : "; for such tasks,";
}

std::optional<Proposal> ProposeCpus(const Summary& summary, const StageSummary& stage) {
  const std::optional<double> used = UsedCpus(stage);
  if (!used || !HasLongTasks(stage)) return std::nullopt;
  const uint32_t cpus = RequestedCpus(stage);
  const auto enough = static_cast<uint32_t>(
      std::clamp<double>(std::ceil(*used - kCpusTolerance), 1, kSlotsPerWorkerMax));
  const std::string finding =
      absl::StrFormat("requests %s, but used %.1f", CountText(cpus, "CPU"), *used);
  if (UsesMoreCpus(stage)) {
    const auto is_small = [&](const auto& workers) { return workers.slots() < enough; };
    const bool lacks_slots =
        !summary.workers().empty() && std::ranges::all_of(summary.workers(), is_small);
    return Proposal{
        absl::StrCat(
            finding, "; limit its threads, or",
            lacks_slots ? absl::StrCat(" provide ", enough, " slots on one host and") : ""),
        absl::StrCat(enough)};
  }
  // The mean use says nothing about the highest request if other tasks request less.
  const bool is_uniform = stage.work_us() / cpus >= stage.costs().measured_us();
  if (enough > cpus / 2 || !is_uniform || !MayNeedLess(stage)) return std::nullopt;
  return Proposal{finding + ForSizes(stage), absl::StrCat(enough)};
}

// Returns true if the tasks that share a worker can exceed its memory.
bool MayExhaustAWorker(const Summary& summary, const StageSummary& stage) {
  return std::ranges::any_of(summary.workers(), [&](const auto& workers) {
    const uint64_t at_once =
        std::min<uint64_t>(workers.slots() / RequestedCpus(stage), stage.tasks());
    const uint64_t offered = workers.offer().memory_bytes();
    return at_once > 1 && offered > 0 && stage.costs().peak_bytes() > offered / at_once;
  });
}

std::optional<Proposal> ProposeMemory(const Summary& summary, const StageSummary& stage) {
  const uint64_t request = stage.costs().memory_bytes();
  const uint64_t peak = std::min(stage.costs().peak_bytes(), kMemoryBytesMax);
  if (peak == 0) return std::nullopt;
  const auto quoted = [](uint64_t bytes) { return "\"" + FormatSize(bytes) + "\""; };
  const std::string start =
      absl::StrCat("requests ", request == 0 ? "no" : SizeText(request) + " of", " memory, but ");
  const auto was_cut_short = [&](const Point& point) {
    return point.has_failed() && point.peak_bytes() > request;
  };
  if (request > 0 && peak > request && std::ranges::any_of(stage.costs().points(), was_cut_short)) {
    return Proposal{
        start + "reached " + SizeText(peak) +
            ", and a failed task may need far more; as a next try,",
        quoted(MemoryFor(std::max(peak + peak / 2, stage.costs().expected_peak_bytes())))};
  }
  const uint64_t enough = MemoryFor(peak);
  const bool is_low =
      request > 0 ? peak > request : peak >= kAdvisedBytesMin && MayExhaustAWorker(summary, stage);
  const bool is_high =
      enough <= request / 2 && request - enough >= kAdvisedBytesMin && MayNeedLess(stage);
  if (!is_low && !is_high) return std::nullopt;
  return Proposal{start + "its peak was " + SizeText(peak) + ForSizes(stage), quoted(enough)};
}

}  // namespace

std::optional<double> UsedCpus(const StageSummary& stage) {
  const StageCosts& costs = stage.costs();
  if (costs.cpu_us() <= 0 || costs.measured_us() <= 0) return std::nullopt;
  return ToSeconds(costs.cpu_us()) / ToSeconds(costs.measured_us());
}

bool UsesMoreCpus(const StageSummary& stage) {
  return HasLongTasks(stage) &&
         UsedCpus(stage).value_or(0) > RequestedCpus(stage) * (1 + kCpusTolerance);
}

std::vector<Advice> AdviceFor(const Summary& summary) {
  std::vector<Advice> advice;
  const bool is_json = summary.file().ends_with(".jsonl");
  for (const StageSummary& stage : summary.stages()) {
    for (const auto& [key, proposal] : {std::pair("cpus", ProposeCpus(summary, stage)),
                                        std::pair("memory", ProposeMemory(summary, stage))}) {
      if (!proposal) continue;
      const std::string line = is_json ? absl::StrCat("\"", key, "\": ", proposal->value)
                                       : absl::StrCat(key, " = ", proposal->value);
      advice.push_back({&stage, key, line,
                        absl::StrCat("Stage ", Printable(stage.name(), kNameBytesShown), " ",
                                     proposal->finding, " write: ", line)});
    }
  }
  return advice;
}

}  // namespace fanmill::pipeline::views
