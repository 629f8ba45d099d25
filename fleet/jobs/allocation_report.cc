// Allocation::Report, which allocation.h declares.
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "fleet/jobs/allocation.h"
#include "lib/core/count_text.h"
#include "lib/core/duration_text.h"

namespace fanmill::fleet {
namespace {

constexpr size_t kAvoidedNodesShownMax = 10;

const char* ReportedStateOf(const KnownJob& known) {
  const Job& job = known.job;
  if (job.phase == JobPhase::kWaiting) return "waiting";
  if (job.phase == JobPhase::kSuspended) return "suspended";
  if (!known.is_listed && known.IsAlive()) return "running";
  if (job.phase != JobPhase::kRunning) return "ending";
  if (!known.HasJoined()) return "starting";
  return known.IsAlive() ? "running" : "silent";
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

JobReport Allocation::Report(Instant now, const std::string& explain) const {
  JobReport report;
  std::map<JobShape, std::vector<ReportedJob>> jobs;
  for (const auto& [id, known] : jobs_.all()) {
    const Job& job = known.job;
    report.jobs.push_back(
        {id, ReportedStateOf(known), job.node, job.phase == JobPhase::kWaiting ? job.reason : ""});
    jobs[job.shape].push_back(report.jobs.back());
  }
  report.summary = {CountLine(report.jobs)};
  report.jobs.insert(report.jobs.end(), failed_.begin(), failed_.end());
  for (const auto& [shape, each] : jobs) {
    if (jobs.size() == 1 && shape.IsPlain()) break;
    report.summary.push_back(ShapeLabel(shape) + CountLine(each));
  }
  for (const auto& [shape, request] : requests_) ReportShape(now, shape, explain, report);
  if (demands_.job_ender.has_value()) report.Add(*demands_.job_ender, true);
  if (!demands_.without_jobs.empty()) report.is_short = true;
  for (const auto& [problem, blocks] : demands_.without_jobs) report.Add(problem, blocks);
  if (demands_.further_without_jobs > 0) {
    report.summary.push_back(
        absl::StrCat("further batches that get no jobs: ", demands_.further_without_jobs));
  }
  if (!why_enough_.empty()) report.summary.push_back(why_enough_);
  return report;
}

void Allocation::ReportShape(Instant now, const JobShape& shape, const std::string& explain,
                             JobReport& report) const {
  const Request& request = requests_.at(shape);
  const Growth& growth = request.judge.growth();
  const std::string label = shape.IsPlain() ? "" : ShapeLabel(shape);
  report.is_awaited = report.is_awaited || request.IsAwaited();
  report.is_short = report.is_short || request.counts.needed > 0;
  std::map<std::string, Problem> obstacles;  // the first of each cause
  const KnownJob* oldest = nullptr;          // of the jobs that only wait their turn
  for (const auto& [id, known] : jobs_.all()) {
    const Job& job = known.job;
    if (job.shape != shape) continue;
    std::optional<Problem> obstacle = ObstacleOf(options_.kind, job);
    if (!obstacle && known.verdict == JobVerdict::kLate && known.starting >= kJobPatience) {
      obstacle = DelayOf(options_.kind, job, known.starting, explain);
      report.is_short = true;
    }
    if (obstacle.has_value()) {
      obstacles.emplace(obstacle->cause, *obstacle);
    } else if (job.phase == JobPhase::kWaiting && job.node.empty()) {
      if (oldest == nullptr || known.submitted < oldest->submitted) oldest = &known;
    }
  }
  if (oldest != nullptr && now - oldest->submitted >= kJobPatience) {
    report.Add(DelayOf(options_.kind, oldest->job, now - oldest->submitted, explain), false);
  }
  for (const auto& [cause, obstacle] : obstacles) {
    const bool is_stuck = cause == options_.kind.Key() + "_job_stuck";
    report.Add(obstacle, is_stuck || request.IsAwaited() || !has_ready_worker_);
  }
  if (std::optional<Problem> setback = growth.Setback()) {
    report.is_paused = true;
    const std::string next =
        now < growth.PauseEnd() ? "next attempt in " + AboutText(growth.PauseEnd() - now) : "";
    setback->text = absl::StrCat(label, setback->text, next.empty() ? "" : "; ", next);
    if (!obstacles.contains(setback->cause)) {
      report.Add(*setback, request.IsAwaited());
    } else if (!next.empty()) {
      report.summary.push_back(label + next);
    }
  } else if (!growth.is_proven() && request.counts.needed > 1 && options_.workers_max > 1) {
    report.summary.push_back(label + "further jobs follow when the first one has a worker");
  } else if (why_enough_.empty() && request.has_workers && request.counts.needed > 0 &&
             request.counts.needed <= request.counts.coming &&
             request.demand->startable > request.counts.coming * request.judge.places()) {
    report.summary.push_back(label + "these jobs need about a minute for the waiting tasks");
  }
  if (request.counts.on_trial > 0 && request.counts.needed > 0 && !growth.is_proven()) {
    report.summary.push_back(label +
                             "further jobs follow when a worker has lasted for some minutes");
  }
  if (std::vector<std::string> nodes = request.judge.bad_nodes().ToAvoid(now); !nodes.empty()) {
    if (nodes.size() > kAvoidedNodesShownMax) {
      nodes.resize(kAvoidedNodesShownMax);
      nodes.emplace_back("and others");
    }
    report.summary.push_back(
        absl::StrCat(label, "new jobs prefer other nodes than: ", absl::StrJoin(nodes, ", ")));
  }
}

}  // namespace fanmill::fleet
