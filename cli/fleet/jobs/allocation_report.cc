// Allocation::Report, which allocation.h declares.
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cli/fleet/jobs/allocation.h"
#include "lib/core/count_text.h"
#include "lib/core/duration_text.h"

namespace fanmill::fleet {
namespace {

const char* ReportedStateOf(const Job& job, bool joined, bool is_alive) {
  if (job.phase == JobPhase::kWaiting) return "waiting";
  if (job.phase == JobPhase::kSuspended) return "suspended";
  if (job.phase != JobPhase::kRunning) return "ending";
  if (!joined) return "starting";
  return is_alive ? "running" : "silent";
}

// "2 workers, 1 job starting, 3 jobs in the queue (Resources)"
std::string CountLine(const std::vector<ReportedJob>& jobs) {
  std::map<std::string, uint64_t> counts;  // by state
  std::string reason;
  for (const ReportedJob& job : jobs) {
    ++counts[job.state];
    if (reason.empty()) reason = job.reason;
  }
  std::string line = CountText(counts["running"], "worker");
  for (const char* state : {"starting", "silent", "suspended", "ending"}) {
    if (counts[state] > 0)
      absl::StrAppend(&line, ", ", CountText(counts[state], "job"), " ", state);
  }
  if (counts["waiting"] == 0) return line;
  return absl::StrCat(line, ", ", CountText(counts["waiting"], "job"), " in the queue",
                      reason.empty() ? "" : absl::StrCat(" (", reason, ")"));
}

std::string ShapeLabel(const JobShape& shape) {
  if (shape.IsPlain()) return "for tasks without needs: ";
  return absl::StrCat("for tasks with ", AmountsText(shape.ToAmounts()), ": ");
}

}  // namespace

JobReport Allocation::Report(Instant now) const {
  JobReport report;
  std::map<JobShape, std::vector<ReportedJob>> jobs;
  std::map<JobShape, std::map<std::string, Problem>> obstacles;  // the first of each cause
  for (const auto& [id, known] : jobs_) {
    const Job& job = known.job;
    report.jobs.push_back({id, ReportedStateOf(job, known.joined, known.is_alive), job.node,
                           job.phase == JobPhase::kWaiting ? job.reason : ""});
    jobs[job.shape].push_back(report.jobs.back());
    if (const auto obstacle = ObstacleOf(options_.kind, job)) {
      obstacles[job.shape].emplace(obstacle->cause, *obstacle);
    }
  }
  report.summary = {CountLine(report.jobs)};
  report.jobs.insert(report.jobs.end(), failed_.begin(), failed_.end());
  for (const auto& [shape, each] : jobs) {
    if (jobs.size() == 1 && shape.IsPlain()) break;
    report.summary.push_back(ShapeLabel(shape) + CountLine(each));
  }
  for (const auto& [shape, request] : requests_) {
    report.is_awaited = report.is_awaited || request.IsAwaited();
    for (const auto& [cause, obstacle] : obstacles[shape]) {
      report.Add(obstacle, request.IsAwaited() || !has_ready_worker_);
    }
    std::optional<Problem> failure = request.record.failure;
    if (!failure.has_value()) continue;
    if (!shape.IsPlain()) failure->text.insert(0, ShapeLabel(shape));
    if (const Instant due = request.record.retry_due; now < due) {
      absl::StrAppend(&failure->text, "; next attempt in ", AboutText(due - now));
    }
    report.Add(*failure, request.IsAwaited());
  }
  for (const auto& [problem, blocks] : demands_.without_jobs) report.Add(problem, blocks);
  if (demands_.further_without_jobs > 0) {
    report.summary.push_back(
        absl::StrCat("further batches that get no jobs: ", demands_.further_without_jobs));
  }
  if (!why_enough_.empty()) report.summary.push_back(why_enough_);
  return report;
}

}  // namespace fanmill::fleet
