#include "monitor/dashboard/recent_pace.h"

#include <algorithm>
#include <cstddef>

namespace fanmill::dashboard {
namespace {

constexpr double kPaceSecondsMin = 1;
constexpr double kUnreportedSeconds = 0.1;  // a sample may lack tasks that began in this time
constexpr double kPaceAttemptsPerSlot = 2;
constexpr size_t kRateAttemptsMin = 100;

double EndOfSpan(const Observation& span) { return span.start + span.tasks * span.run; }

double RunTimeBetween(double from, double to, const std::vector<Observation>& attempts) {
  double sum = 0;
  for (const Observation& span : attempts) {
    sum += std::max(0.0, std::min(to, EndOfSpan(span)) - std::max(from, span.start));
  }
  return sum;
}

// Returns the mean run time that the newest tasks needed, with their repeated attempts.
// While few have ended, the running ones count too, because short tasks end first.
double RunTimePerTask(const std::vector<Observation>& ended,
                      const std::vector<Observation>& running, size_t newest) {
  double run = 0;
  if (ended.size() <= running.size()) {
    for (const Observation& task : running) run += task.run;
  }
  double tasks = 0;
  for (size_t i = ended.size() - std::min(ended.size(), newest); i < ended.size(); ++i) {
    run += ended[i].tasks * ended[i].run;
    tasks += ended[i].repeated ? 0 : ended[i].tasks;
  }
  return tasks > 0 ? run / tasks : 0;
}

}  // namespace

RecentPace MeasurePace(const pb::BatchDetails& details, const std::vector<Observation>& ended,
                       const std::vector<Observation>& running, const SlotUse::Reading& reading) {
  const auto has_no_start = [](const pb::Attempt& attempt) { return attempt.slot() == 0; };
  if (!ended.empty() && std::ranges::all_of(details.attempts(), has_no_start)) return {};
  const auto newest = static_cast<size_t>(kPaceAttemptsPerSlot * reading.slots);
  double to = reading.elapsed - kUnreportedSeconds;
  double from = to - kPaceSecondsMin;
  // Batches take turns in the slots, so the share of one shows only over some rounds of its tasks.
  if (reading.others_busy > 0 && newest > 0 && !ended.empty()) {
    from = std::min(from, ended[ended.size() - std::min(ended.size(), newest)].start);
  }
  from = std::max(from, 0.0);
  const double seconds = to - from;
  const bool lacks_older = !ended.empty() && details.attempts(0).serial() > 1;
  if (lacks_older && EndOfSpan(ended.front()) > from) {
    from = EndOfSpan(ended.front());
    to = EndOfSpan(std::ranges::max(ended, {}, EndOfSpan));
  }
  if (seconds <= 0 || to <= from) return {};
  const double busy =
      (RunTimeBetween(from, to, ended) + RunTimeBetween(from, to, running)) / (to - from);
  const double each = RunTimePerTask(ended, running, std::max(newest, kRateAttemptsMin));
  return {seconds, busy, each > 0 ? busy / each : 0};
}

}  // namespace fanmill::dashboard
