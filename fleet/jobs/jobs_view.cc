#include "fleet/jobs/jobs_view.h"

#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "fleet/launch/launch.h"
#include "fleet/record/cluster_record.h"
#include "lib/net/own_cluster.h"
#include "lib/os/clock.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

constexpr Duration kJobNoticeEvery = Seconds(1);

}  // namespace

std::optional<fleet::JobPlan> JobPlanOf(const std::string& controller) {
  const std::string state = OwnState();
  std::optional<fleet::JobPlan> plan = fleet::RecordedJobs(state);
  if (plan.has_value() && !fleet::IsRecordedController(state, controller)) return std::nullopt;
  return plan;
}

fleet::JobReport JobReportOf(const std::string& controller) {
  const std::optional<fleet::JobPlan> plan = JobPlanOf(controller);
  if (!plan.has_value()) return {};
  const std::string state = OwnState();
  fleet::JobReport report;
  // Another login node sees the report, but none of the processes.
  const std::vector<fleet::RecordedProcess> processes = fleet::RecordedProcesses(state);
  if (fleet::IsRunning(processes, "controller") && !fleet::IsRunning(processes, fleet::kAllocate)) {
    report.Add(plan->kind.ProblemOf("allocate_ended",
                                    "no jobs are requested, because fanmill allocate has ended",
                                    "start it again: fanmill up"),
               true);
  } else {
    report = fleet::ReportIn(state, *plan);
  }
  if (report.summary.empty()) report.summary = {"starting"};
  report.kind = plan->kind;
  return report;
}

std::string WaitingInFleet(const std::string& controller, const pb::BatchProgress& batch) {
  const std::string& waiting = batch.waiting();
  if (client::WaitKindOf(batch) != pb::WAIT_NO_WORKER) return waiting;
  if (const auto plan = JobPlanOf(controller)) {
    return waiting + "; workers run as " + plan->kind.Title() + " jobs" +
           (batch.has_gang() ? ", but Fanmill requests none for a command with --nodes" : "");
  }
  const std::string state = OwnState();
  if (fleet::RecordedHosts(state).empty() || !fleet::IsRecordedController(state, controller)) {
    return waiting;
  }
  return waiting + "; to find the cause: fanmill doctor";
}

void JobNotices::Update() {
  const Instant now = Now();
  if (due_.has_value() && now < *due_) return;
  // The first call only starts the clock, so that a short batch reads no file.
  if (!std::exchange(due_, After(now, kJobNoticeEvery)).has_value()) return;
  fleet::JobReport report = JobReportOf(controller_);
  if (!lacks_workers_ && report.problems.empty()) report.is_awaited = false;
  SayFailures(report);
  if (!report.is_awaited) return;
  for (const std::string& line : new_lines_.Take(report.summary))
    Say(report.kind.Title() + ": " + line);
}

void JobNotices::OnWait(pb::WaitKind kind) {
  lacks_workers_ =
      kind == pb::WAIT_NO_WORKER || kind == pb::WAIT_FEW_WORKERS || kind == pb::WAIT_SILENT_WORKER;
}

void JobNotices::SayFailures(const fleet::JobReport& report) {
  const std::string summary = report.is_awaited ? absl::StrJoin(report.summary, "\n") : "";
  std::set<std::string> failed;
  for (const fleet::ReportedJob& job : report.jobs) {
    if (job.state != "failed") continue;
    failed.insert(job.id);
    if (!failed_.has_value() || failed_->contains(job.id)) continue;
    const std::string words = fleet::WithoutDigits(absl::StrReplaceAll(job.reason, {{job.id, ""}}));
    if (!reasons_.insert(words).second || absl::StrContains(summary, job.reason)) continue;
    Say(report.kind.Title() + ": " + job.Line());
  }
  failed_ = std::move(failed);
}

}  // namespace fanmill::cli
