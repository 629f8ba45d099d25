#include "cli/fleet/jobs/job.h"

#include <algorithm>
#include <initializer_list>
#include <string_view>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cli/fleet/launch/log_lines.h"
#include "lib/core/printable.h"

namespace fanmill::fleet {
namespace {

constexpr size_t kJobLogBytesShown = 280;

using Texts = std::initializer_list<std::string_view>;

bool IsAnyOf(const std::string& text, Texts words) {
  return std::ranges::find(words, text) != words.end();
}

bool ContainsAny(const std::string& text, Texts parts) {
  return std::ranges::any_of(
      parts, [&text](std::string_view part) { return text.find(part) != std::string::npos; });
}

bool HasEvent(const JobLog& log, const std::string& event) {
  return std::ranges::count(ParseLog(log.end), event, &LogLine::event) > 0;
}

// Returns the last message of the setup commands, the worker or Slurm.
std::string LastMessageOf(const JobLog& log) {
  std::vector<LogLine> lines = ParseLog(log.end);
  std::erase_if(lines, [](const LogLine& line) { return line.event == "left"; });
  if (lines.empty()) return "";
  std::string last = Printable(lines.back().text, kJobLogBytesShown);
  if (lines.size() == 1 || !lines.back().event.empty() || log.HasWorkerStarted()) return last;
  // The cause of a failed setup stands in the line before.
  return absl::StrCat(Printable(lines[lines.size() - 2].text, kJobLogBytesShown), " | ", last);
}

}  // namespace

// See JOB STATE CODES in squeue(1). A job in an unknown state counts as running, so that no second
// job takes its place.
JobPhase Job::phase() const {
  if (IsAnyOf(state, {"PENDING", "REQUEUED", "REQUEUE_FED", "REQUEUE_HOLD", "RESV_DEL_HOLD",
                      "SPECIAL_EXIT", "EXPEDITING"})) {
    return JobPhase::kWaiting;
  }
  if (IsAnyOf(state, {"SUSPENDED", "STOPPED"})) return JobPhase::kSuspended;
  if (IsAnyOf(state, {"COMPLETING", "STAGE_OUT"})) return JobPhase::kEnding;
  if (IsAnyOf(state, {"COMPLETED", "CANCELLED", "FAILED", "TIMEOUT", "NODE_FAIL", "PREEMPTED",
                      "BOOT_FAIL", "DEADLINE", "OUT_OF_MEMORY", "REVOKED"})) {
    return JobPhase::kEnded;
  }
  return JobPhase::kRunning;
}

bool Job::IsHeldAfterFailure() const {
  return phase() == JobPhase::kWaiting &&
         ContainsAny(reason, {"requeued held", "requeued in held state",
                              "requeued in special exit state", "JobHoldMaxRequeue"});
}

std::string WorkerNameOf(const std::string& job) { return "slurm-" + job; }

bool JobLog::HasWorkerStarted() const { return HasEvent(*this, "started"); }

// See JOB REASON CODES in squeue(1).
std::optional<Problem> ObstacleOf(const Job& job) {
  if (job.phase() == JobPhase::kSuspended) {
    return Problem{
        "slurm_suspended", absl::StrCat("Slurm has suspended job ", job.id),
        absl::StrCat("wait until Slurm resumes the job, or replace it: scancel ", job.id)};
  }
  if (job.phase() != JobPhase::kWaiting) return std::nullopt;
  const auto problem = [&job](const char* cause, const char* why, const std::string& fix) {
    return Problem{
        cause, absl::StrCat("job ", job.id, " cannot start: ", why, " (", job.reason, ")"), fix};
  };
  if (ContainsAny(job.reason, {"PartitionTimeLimit", "MaxWallDuration"})) {
    return problem("slurm_time_limit", "--time is above Slurm's limit",
                   "run fanmill up --slurm again with a shorter --time or another partition; sinfo "
                   "shows the limits of the partitions");
  }
  if (ContainsAny(job.reason, {"Reserved for maintenance"})) {
    return problem("slurm_nodes_down", "it would not end before a maintenance",
                   "wait, or run fanmill up --slurm again with a shorter --time; to see the "
                   "maintenance: scontrol show reservation");
  }
  if (ContainsAny(job.reason, {"May be reserved for other job"})) return std::nullopt;
  if (ContainsAny(job.reason, {"ReqNodeNotAvail", "are DOWN", "NodeDown", "PartitionDown",
                               "PartitionInactive"})) {
    return problem("slurm_nodes_down", "its nodes are not available",
                   "wait for the nodes, or run fanmill up --slurm again with another partition; to "
                   "see why nodes are down: sinfo -R");
  }
  if (ContainsAny(job.reason, {"JobHeld"})) {
    return problem("slurm_held", "a user or an administrator has held it",
                   absl::StrCat("release it: scontrol release ", job.id));
  }
  if (ContainsAny(job.reason,
                  {"Invalid", "NotAllowed", "not permitted", "BadConstraints", "PartitionConfig",
                   "PartitionNodeLimit", "NeverSatisfied", "ReservationDeleted", "PerJob",
                   "PerNode", "MaxMemPerLimit", "QOSMin", "MinutesLimit"}) &&
      !ContainsAny(job.reason, {"RunMinutes"})) {  // that limit passes when other jobs end
    return problem("slurm_request", "Slurm does not grant its request",
                   "run fanmill up --slurm again with other options for sbatch; man squeue "
                   "explains the reason");
  }
  return std::nullopt;
}

Problem FailureOf(const Job& job, const JobLog& log, const std::string& controller) {
  constexpr char kFailed[] = "slurm_job_failed";
  constexpr char kAvoidNode[] =
      "if this happens again, avoid the node with sbatch's --exclude, or ask Slurm's administrator";
  if (job.IsHeldAfterFailure()) {
    return {kFailed, absl::StrCat("Slurm held it after a failure: ", job.reason), kAvoidNode};
  }
  // A worker that gets no reply leaves without an error after its idle time or its lifetime.
  if (job.phase() == JobPhase::kRunning || HasEvent(log, "cut_off") ||
      (job.state == "COMPLETED" && HasEvent(log, "left"))) {
    return {"slurm_unreachable", absl::StrCat("its worker got no reply from ", controller),
            "name an address of this machine that the nodes reach: fanmill down, then fanmill up "
            "--slurm with --address HOST. If the address is right, open its ports in the firewall"};
  }
  if (const std::string last = LastMessageOf(log); !last.empty()) {
    return {kFailed, last,
            absl::StrCat("read its log: fanmill logs --host ", job.id,
                         ". After you have removed the cause, fanmill up retries at once")};
  }
  if (job.state == "CANCELLED") {
    return {kFailed, "it was cancelled", "to stop all requests for jobs: fanmill down"};
  }
  if (!log.exists && IsAnyOf(job.state, {"FAILED", "COMPLETED"})) {
    return {"slurm_not_shared", absl::StrCat("there is no ", log.path),
            "if Slurm's nodes do not share this directory, name another one: fanmill up --slurm "
            "--shared DIR"};
  }
  return {kFailed, absl::StrCat("it ended as ", job.state, " and wrote no message"), kAvoidNode};
}

}  // namespace fanmill::fleet
