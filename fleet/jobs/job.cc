#include "fleet/jobs/job.h"

#include <algorithm>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "fleet/launch/log_lines.h"
#include "lib/core/duration_text.h"
#include "lib/core/printable.h"

namespace fanmill::fleet {
namespace {

constexpr size_t kJobLogBytesShown = 280;

bool HasEvent(const JobLog& log, const std::string& event) {
  return std::ranges::count(ParseLog(log.end), event, &LogLine::event) > 0;
}

// Returns the last message of the setup commands, the worker or the scheduler.
std::string LastMessageOf(const JobLog& log) {
  std::vector<LogLine> lines = ParseLog(log.end);
  std::erase_if(lines,
                [](const LogLine& line) { return line.event == "left" || line.event == "node"; });
  if (lines.empty()) return "";
  std::string last = Printable(lines.back().text, kJobLogBytesShown);
  if (lines.size() == 1 || !lines.back().event.empty() || log.HasWorkerStarted()) return last;
  // The cause of a failed setup stands in the line before.
  return absl::StrCat(Printable(lines[lines.size() - 2].text, kJobLogBytesShown), " | ", last);
}

}  // namespace

bool JobLog::HasWorkerStarted() const { return HasEvent(*this, "started"); }

std::string JobLog::Node() const {
  const std::vector<LogLine> lines = ParseLog(end);
  const auto found = std::ranges::find(lines, "node", &LogLine::event);
  return found == lines.end() ? "" : Printable(found->text, kJobLogBytesShown);
}

std::optional<Problem> ObstacleOf(const SchedulerKind& kind, const Job& job) {
  if (job.problem.has_value() || job.phase != JobPhase::kSuspended) return job.problem;
  return kind.ProblemOf(
      "suspended", absl::StrCat(kind.Title(), " has suspended job ", job.id),
      absl::StrCat("wait until ", kind.Title(), " resumes the job, or replace it: ",
                   kind.IsSlurm() ? "scancel " : "remove job ", job.id));
}

Problem DelayOf(const SchedulerKind& kind, const Job& job, Duration time,
                const std::string& explain) {
  const std::string name = absl::StrCat("job ", job.id, job.node.empty() ? "" : " on " + job.node);
  const std::string reason = job.reason.empty() ? "" : " (" + job.reason + ")";
  const std::string log = "read its log: fanmill logs --host " + job.id;
  const std::string ask =
      explain.empty() ? "look the job up with the scheduler's own commands"
                      : "ask for the cause: " + absl::StrReplaceAll(explain, {{"{}", job.id}});
  if (job.phase == JobPhase::kEnding) {
    return kind.ProblemOf("job_failed", name + " is ending, and its worker never joined", log);
  }
  if (job.phase == JobPhase::kWaiting && job.node.empty()) {
    return kind.ProblemOf("job_waits",
                          absl::StrCat(name, " has waited for ", AboutText(time), reason),
                          "wait, or " + ask);
  }
  return kind.ProblemOf(
      "job_stuck", absl::StrCat(name, " has started no worker in ", AboutText(time), reason),
      job.phase == JobPhase::kWaiting ? ask : log + ". If its node hangs, remove the job");
}

Problem FailureOf(const SchedulerKind& kind, const Job& job, const JobLog& log,
                  const std::string& controller) {
  const auto failure = [&kind](const std::string& text, const std::string& fix) {
    return kind.ProblemOf("job_failed", text, fix);
  };
  if (job.phase == JobPhase::kFailed) {
    return job.problem.value_or(
        failure(job.reason.empty() ? "no reason is known" : job.reason,
                "after you have removed the cause, fanmill up retries at once"));
  }
  // A worker that gets no reply leaves without an error after its idle time or its lifetime.
  if (job.phase == JobPhase::kRunning || HasEvent(log, "cut_off") ||
      (job.reason.empty() && absl::StrContains(log.end, "event=left code=0"))) {
    return kind.ProblemOf(
        "unreachable", absl::StrCat("its worker got no reply from ", controller),
        absl::StrCat("name an address of this machine that the nodes reach: fanmill down, then ",
                     kind.Up(),
                     " with --address HOST, or with --door NAME:PORT for a single port. If the "
                     "address is right, open its ports in the firewall"));
  }
  if (const std::string last = LastMessageOf(log); !last.empty()) {
    return failure(last,
                   absl::StrCat("read its log: fanmill logs --host ", job.id,
                                ". After you have removed the cause, fanmill up retries at once"));
  }
  if (job.problem.has_value()) return *job.problem;
  if (job.reason == kCancelledReason) {
    // Only Slurm still lists a job that has started and ended between two looks.
    return failure(kind.IsSlurm() ? "it was cancelled"
                                  : "it was cancelled, or ended without a message in " + log.path,
                   "to stop all requests for jobs: fanmill down");
  }
  if (!log.exists) {
    return kind.ProblemOf(
        "not_shared", absl::StrCat("there is no ", log.path),
        absl::StrCat("if ", kind.Title(),
                     "'s nodes do not share this directory, name another one: run ", kind.Up(),
                     " again with --shared DIR"));
  }
  return failure(absl::StrCat("it ended as ", job.reason.empty() ? "COMPLETED" : job.reason,
                              " and wrote no message"),
                 absl::StrCat("if this happens again, avoid the node",
                              kind.IsSlurm() ? " with sbatch's --exclude" : "", ", or ask ",
                              kind.Title(), "'s administrator"));
}

}  // namespace fanmill::fleet
