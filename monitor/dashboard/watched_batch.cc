#include "monitor/dashboard/watched_batch.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/core/count_text.h"
#include "lib/core/handlers.h"
#include "lib/core/sketch.h"
#include "lib/report/figures.h"
#include "monitor/dashboard/batch_notes.h"

namespace fanmill::dashboard {
namespace {

constexpr uint64_t kUsualAfterTasks = 10;

bool CountsCosts(const WatchedBatch& batch) {
  return batch.progress.expected_us() > 0 &&
         (batch.details.has_declared() || batch.counts().finished() == 0);
}

std::string EndText(const pb::BatchReport& report) {
  if (report.phase() == pb::BATCH_CANCELLED) {
    return "was " + CancelledBecause(report.cancel_reason());
  }
  const uint64_t failed = CountsOf(report).failed;
  return failed == 0 ? "ended without a failed task"
                     : "ended with " + CountText(failed, "failed task");
}

// Returns the number of the sink's newest failures that may turn out to be withdrawn calls of a
// tool. Only the next progress shows that. R234
uint64_t DoubtfulFailures(const WatchedBatch& batch) {
  if (!IsTool(batch.progress.handler())) return 0;
  const uint64_t failed = batch.details.summary().failed();
  return failed - std::min(failed, batch.progress.failed());
}

// The tasks that Order.after_each has cancelled form one cause, which comes last. Only they have a
// reason as their line. R170
std::vector<FailureCause> GroupSkipped(std::vector<FailureCause> causes, uint32_t earlier,
                                       uint64_t& skipped) {
  skipped = 0;
  std::erase_if(causes, [&](const FailureCause& cause) {
    const bool has_reason = !cause.line.empty() || cause.lines_differ;
    const bool is_skipped = earlier != 0 && cause.status == pb::CANCELLED && has_reason;
    if (is_skipped) skipped += cause.failed;
    return is_skipped;
  });
  if (skipped == 0) return causes;
  FailureCause& group = causes.emplace_back();
  group.status = pb::CANCELLED;
  group.why = absl::StrCat("never ran, because the task in batch ", earlier, " did not succeed");
  group.failed = skipped;
  return causes;
}

}  // namespace

void WatchedBatch::OnProgress(double at, const pb::BatchProgress& now, const pb::BatchState& state,
                              EventLog& events) {
  progress = now;
  phase = state.phase();
  if (started > 0 || !state.started() || ended()) return;
  started = at - InSeconds(state.start_age_us());
  curve = {{started, 0}};
  events.Add({started, name(), "started"});
}

void WatchedBatch::OnDetails(double at, const pb::BatchDetails& now, EventLog& events) {
  // A batch that ended before a sample saw it run has no age in the status.
  if (started == 0) started = InSeconds(now.origin_unix_us());
  const bool was_watched = details.has_summary();
  details = now;
  has_last_details = ended();
  const bool shows_cancels = std::ranges::count(causes, pb::CANCELLED, &FailureCause::status) > 0;
  const uint64_t withdrawn = progress.withdrawn() + (shows_cancels ? 0 : DoubtfulFailures(*this));
  const std::vector<FailureCause> before = std::exchange(
      causes, GroupSkipped(CausesOf(details, withdrawn), progress.order().after_each(), skipped));
  for (const FailureCause& cause : causes) {
    if (!was_watched || std::ranges::count(before, cause.why, &FailureCause::why) > 0) continue;
    events.Add({at, name(), "has a new kind of failure: " + cause.why, true});
  }
}

void WatchedBatch::OnReport(const pb::BatchReport& now, EventLog& events) {
  const bool is_first_end = IsEnd(now.phase()) && !report.has_value();
  if (IsEnd(now.phase())) report = MakeTimingReport(now);
  has_last_report = IsEnd(now.phase()) && now.final();
  if (started == 0) return;
  for (const pb::WorkerEvent& event : now.events()) {  // R144
    std::string text = WorkerEventText(event);
    if (text.empty()) continue;
    const bool bad =
        event.kind() != pb::WorkerEvent::JOINED && event.kind() != pb::WorkerEvent::LEFT;
    events.Add({started + InSeconds(event.at_us()), event.name(), std::move(text), bad});
  }
  if (!is_first_end) return;
  events.Add({started + InSeconds(now.summary().elapsed_us()), name(), EndText(now),
              now.phase() == pb::BATCH_FAILED});
}

// The last point is always the newest one. It stays once it is far enough from the one before.
void WatchedBatch::ExtendCurve(double at) {
  if (curve.empty()) return;
  const double step = (at - started) / static_cast<double>(kCurvePointsMax);
  if (curve.size() > 1 && curve.back().at - curve[curve.size() - 2].at < step) curve.pop_back();
  if (curve.size() == kCurvePointsMax) {
    for (size_t i = 1; i < kCurvePointsMax / 2; ++i) curve[i] = curve[2 * i];
    curve.resize(kCurvePointsMax / 2);
  }
  curve.push_back({at, done()});
}

std::string WatchedBatch::name() const {
  return progress.name().empty() ? absl::StrCat("Batch ", progress.batch()) : progress.name();
}

BatchCounts WatchedBatch::counts() const {
  pb::BatchSummary newest;
  newest.set_tasks(progress.tasks());
  newest.set_ok(std::max(progress.ok(), details.summary().ok()));
  newest.set_failed(std::max(progress.failed(), details.summary().failed()) -
                    DoubtfulFailures(*this));
  newest.set_cancelled_tasks(progress.cancelled_tasks());
  return CountsOf(newest, progress.withdrawn());
}

uint64_t WatchedBatch::failed_attempts() const {
  uint64_t attempts = 0;
  for (const FailureCause& cause : causes) attempts += cause.failed + cause.repeated;
  // The progress may be ahead of the details, and does not show which tasks never ran.
  return progress.order().after_each() != 0 ? attempts - skipped
                                            : std::max(attempts, counts().failed);
}

double WatchedBatch::done() const {
  if (!CountsCosts(*this)) return static_cast<double>(counts().finished());
  return InSeconds(details.declared().ok_cost_us()) +
         InSeconds(details.declared().failed_cost_us());
}

double WatchedBatch::total() const {
  return CountsCosts(*this) ? InSeconds(progress.expected_us())
                            : static_cast<double>(counts().tasks);
}

std::optional<double> WatchedBatch::UsualRunTime() const {
  const Sketch times = Sketch::Unpack(details.ok_us());
  if (times.count() < kUsualAfterTasks) return std::nullopt;
  return InSeconds(times.Quantile(0.9));
}

}  // namespace fanmill::dashboard
