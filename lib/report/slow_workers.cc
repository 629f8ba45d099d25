#include "lib/report/slow_workers.h"

#include <algorithm>
#include <cmath>
#include <utility>
#include <vector>

namespace fanmill {
namespace {

constexpr uint64_t kManyTasks = 10;
constexpr uint64_t kFewTasksMin = 2;
constexpr uint64_t kTypicalTasksMin = 6;
constexpr double kAbsenceToCompareMax = 0.1;  // of the elapsed time

double SpeedAt(const WorkerSpeed& worker, double quantile) {
  return static_cast<double>(worker.times.Quantile(quantile));
}

// The true median lies between the results for -2 and +2 with a probability of 95 %.
double MedianOf(const WorkerSpeed& worker, double deviations = 0) {
  return SpeedAt(worker,
                 0.5 + deviations * 0.5 / std::sqrt(static_cast<double>(worker.times.count())));
}

// A very slow worker gets only a few tasks. They must then stand apart from nearly all others.
bool IsBeyondChance(const WorkerSpeed& worker, const WorkerSpeed& typical) {
  const bool has_many = std::min(worker.times.count(), typical.times.count()) >= kManyTasks;
  return MedianOf(worker, -2) >
         (has_many ? MedianOf(typical, 2) : kSlowFrom * SpeedAt(typical, 0.9));
}

// With sorted input, the tasks of one part of the batch are longer than those of another.
void ExcludeAbsent(const pb::BatchReport& report, std::map<uint32_t, WorkerSpeed>& speeds) {
  const double elapsed_s = InSeconds(report.summary().elapsed_us());
  std::map<uint32_t, double> present_s;
  for (const pb::WorkerReport& worker : report.workers()) {
    present_s[worker.number()] +=
        (worker.gone_us() == 0 ? elapsed_s : InSeconds(worker.gone_us())) -
        InSeconds(worker.joined_us());
  }
  for (const auto& [number, seconds] : present_s)
    speeds[number].is_comparable = seconds >= (1 - kAbsenceToCompareMax) * elapsed_s;
}

}  // namespace

bool ComparesCosts(const pb::BatchReport& report, const pb::BatchDetails& details) {
  return Sketch::Unpack(details.declared().ratio()).count() > report.summary().ok() / 2;
}

std::map<uint32_t, WorkerSpeed> SpeedsOf(const pb::BatchReport& report,
                                         const pb::BatchDetails& details) {
  const bool compares_costs = ComparesCosts(report, details);
  const bool is_above_costs =
      compares_costs && InSeconds(details.declared().ok_run_us()) >
                            kSlowFrom * InSeconds(details.declared().ok_cost_us());
  std::map<uint32_t, WorkerSpeed> speeds;
  if (!compares_costs) ExcludeAbsent(report, speeds);
  std::vector<std::pair<double, uint32_t>> medians;
  for (const pb::WorkerDetails& each : details.workers()) {
    if (each.number() == 0) continue;  // It is the sum of many workers.
    WorkerSpeed& worker = speeds[each.number()];
    worker.times = Sketch::Unpack(compares_costs ? each.ratio() : each.ok_us());
    // One round of long tasks proves nothing, unless the declared costs did not allow for them.
    const uint64_t too_few = is_above_costs
                                 ? kFewTasksMin - 1
                                 : std::clamp<uint64_t>(each.slots(), kFewTasksMin, kManyTasks - 1);
    if (worker.is_comparable && worker.times.count() > too_few)
      medians.emplace_back(MedianOf(worker), each.number());
  }
  if (medians.size() < 2) return speeds;
  std::ranges::sort(medians);
  const auto [usual, typical] = medians[(medians.size() - 1) / 2];
  if (usual <= 0 || speeds[typical].times.count() < kTypicalTasksMin) return speeds;
  for (const auto& [median, number] : medians) {
    if (median > kSlowFrom * usual && IsBeyondChance(speeds[number], speeds[typical]))
      speeds[number].slowness = median / usual;
  }
  return speeds;
}

}  // namespace fanmill
