#include "fleet/jobs/fleet_jobs.h"

#include <unistd.h>

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "fleet/hosts/fleet_hosts.h"
#include "fleet/jobs/job_options.h"
#include "fleet/jobs/job_removal.h"
#include "fleet/jobs/job_report.h"
#include "fleet/jobs/scheduler.h"
#include "fleet/jobs/shape_record.h"
#include "fleet/jobs/slurm_options.h"
#include "fleet/record/cluster_settings.h"
#include "fleet/record/door_record.h"
#include "fleet/record/record_file.h"
#include "lib/core/count_text.h"
#include "lib/core/printable.h"
#include "lib/net/own_cluster.h"
#include "lib/os/clock.h"
#include "lib/os/subprocess.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

fleet::Scheduler SchedulerOf(const fleet::JobPlan& plan) {
  fleet::Scheduler scheduler(plan, [] { return SignalSeen() != 0; });
  scheduler.SayWaitsWith(Say);
  return scheduler;
}

absl::Status CheckNodesReach(const fleet::JobPlan& plan, const std::string& controller) {
  const absl::StatusOr<Address> address = ParseAddress(controller, kControlPort);
  if (!address.ok() || !IsLocal(*address)) return address.status();
  const std::string advice =
      absl::StrCat(plan.kind.Title(), "'s nodes: fanmill down, then ", plan.kind.Up());
  if (plan.nodes.empty()) {
    Say(absl::StrCat("only jobs on this machine can reach ", controller, ". To use ", advice,
                     " with --address HOST"));
    return absl::OkStatus();
  }
  return CheckSeenAsLocal(
      *address, fleet::AddressSeenByNodes(plan),
      (advice + " without a loopback address in --address or --listen; its batches continue")
          .c_str());
}

// A plain `fanmill up` may run in a shell with other variables than the recorded ones.
void SayUnusedVariables(const fleet::JobPlan& plan) {
  const absl::StatusOr<fleet::SlurmVariables> current = fleet::SlurmVariablesOf(ProcessVariables());
  if (!current.ok()) return;
  for (const std::string& variable : current->settings) {
    if (!variable.starts_with("SBATCH_") || std::ranges::count(plan.variables, variable) > 0)
      continue;
    Say(absl::StrCat("ignoring ", Printable(variable, kTypedBytesShown),
                     ": the jobs keep the settings of the last fanmill up --slurm; to change them, "
                     "run that command again"));
  }
}

// `fanmill allocate` may be stopped at any time.
void StopAllocate(const fleet::ClusterRecord& record, const fleet::JobPlan& plan) {
  fleet::StopPart(record.processes(), fleet::kAllocate);
  unlink(plan.FileIn(record.state(), fleet::kReportEnding).c_str());
}

// Returns the workers of the jobs that are still ending. Slurm's jobs are cancelled already.
absl::StatusOr<std::set<std::string>> RemoveJobs(const fleet::JobPlan& plan,
                                                 fleet::PossibleJobs recorded,
                                                 const std::string& log_folder) {
  using State = fleet::JobRemoval::State;
  const fleet::Scheduler scheduler = SchedulerOf(plan);
  const bool cancels = !plan.kind.IsSlurm();
  absl::Status failure = absl::UnavailableError("they are still listed after their cancel");
  if (recorded.may_lack_some && cancels) {
    Say("waiting a few seconds until " + plan.kind.Title() + " lists the last submission");
  }
  const Instant began = Now();
  fleet::JobRemoval removal(began, plan.kind, std::move(recorded));
  while (true) {
    const absl::StatusOr<fleet::ScriptAnswer> queue = scheduler.List();
    if (!queue.ok()) return queue.status();
    const fleet::JobRemoval::Step step = removal.Next(Now(), queue->jobs);
    if (cancels) (void)scheduler.Remove(step.unlisted, log_folder);
    const absl::Status removed =
        cancels ? scheduler.Remove(step.cancel, log_folder) : absl::OkStatus();
    if (removed.ok()) {
      removal.OnCancelled(step.cancel);
    } else {
      failure = removed;
    }
    if (step.state == State::kStillListed) return failure;
    if (step.state == State::kStillEnding) {
      Say(absl::StrCat(plan.kind.Title(), " is still ending ", CountText(step.left.size(), "job")));
    }
    if (step.state != State::kGoesOn) {
      std::set<std::string> workers;
      for (const std::string& id : step.left) workers.insert(plan.kind.WorkerOf(id));
      return workers;
    }
    WaitFor(std::clamp(Now() - began, Millis(100), Seconds(2)));
  }
}

}  // namespace

absl::Status CheckScheduler(const fleet::ClusterRecord& record, fleet::JobPlan& plan) {
  std::optional<fleet::JobPlan> old = fleet::RecordedJobs(record.state());
  if (fleet::StateOfCluster(record.state()) == fleet::ClusterState::kNone) old.reset();
  const auto refuse = [&record](const std::string& before, const std::string& now) {
    return absl::InvalidArgumentError(
        absl::StrCat("the jobs of this cluster use ", before, ", not ", now,
                     ". To change that, stop the cluster first: fanmill down",
                     StateWords(record.state()), ". Its batches continue afterwards"));
  };
  if (old.has_value() && old->kind != plan.kind) return refuse(old->kind.name, plan.kind.name);
  // A plain `fanmill up` also takes over an edit of the site's script.
  if (plan.kind.Script() == nullptr && access(plan.kind.name.c_str(), F_OK) == 0) {
    if (absl::Status usable = CheckScriptFile(plan.kind.name); !usable.ok()) return usable;
    plan.script_file = plan.kind.name;
  }
  const absl::StatusOr<std::string> id = record.Id();
  if (!id.ok()) return id.status();
  plan.cluster = *id;
  if (plan.kind.IsSlurm()) SayUnusedVariables(plan);
  fleet::ScriptAnswer answer;
  absl::Status accepted = SchedulerOf(plan).Check(fleet::RequestOf(plan, "", ""), answer);
  if (SignalSeen() != 0) return absl::CancelledError();
  for (const std::string& notice : answer.notices) Say(notice);
  if (absl::IsInvalidArgument(accepted)) return accepted;
  if (plan.job_time == Duration{0} && !answer.is_untimed) return TimeNeededBy(plan.kind);
  if (absl::IsUnavailable(accepted)) return accepted;
  // Where nodes are down for a while, a scheduler refuses this test, and accepts the job itself.
  if (!accepted.ok())
    Say(absl::StrCat(
        plan.kind.Title(),
        absl::IsDeadlineExceeded(accepted) ? " does not reply: " : " would refuse a job now: ",
        accepted.message()));
  plan.nodes = answer.nodes;
  if (old.has_value()) plan.place = old->place;
  for (const auto& [name, value] : answer.place) {
    const std::string& before = plan.place.try_emplace(name, value).first->second;
    if (old.has_value() && before != value) return refuse(absl::StrCat(name, "=", before), value);
    plan.place[name] = value;
  }
  return absl::OkStatus();
}

absl::Status RecordJobs(const fleet::ClusterRecord& record, const fleet::JobPlan& plan,
                        const std::string& controller) {
  if (absl::Status own = fleet::MakeSharedDirectory(plan.shared); !own.ok()) return own;
  const std::string& state = record.state();
  if (fleet::RecordedDoor(state).empty()) {
    if (absl::Status reached = CheckNodesReach(plan, controller); !reached.ok()) return reached;
  }
  const std::string script = fleet::RecordText(plan.script_file);
  if (std::optional<fleet::JobPlan> old = fleet::RecordedJobs(state)) {
    const bool has_moved = std::exchange(old->directory, plan.directory) != plan.directory;
    // After a failure or a refusal, a new process retries at once.
    const fleet::JobReport report = fleet::ReportIn(state, *old);
    const bool has_failed =
        report.is_paused || !report.problems.empty() ||
        std::ranges::count(report.jobs, "failed", &fleet::ReportedJob::state) > 0;
    if (old->kind != plan.kind) {
      ForgetJobs(record);
    } else if (old->Text() != plan.Text() || fleet::RecordText(old->script_file) != script) {
      if (fleet::IsRunning(record.processes(), fleet::kAllocate)) {
        Say("the new " + plan.kind.Title() +
            " options apply to new jobs; running jobs keep the earlier ones");
      }
      StopJobRequests(record);
      if (old->JobFolder() != plan.JobFolder()) fleet::CloseJobFolder(*old, record.LogFolder());
    } else if (has_moved || has_failed) {
      StopAllocate(record, plan);  // waiting jobs keep their place in the queue
    }
  }
  absl::Status copied;
  if (!script.empty())
    copied = fleet::WriteExecutable(plan.FileIn(state, fleet::kScriptEnding), script);
  return copied.ok() ? ReplaceFile(plan.FileIn(state), plan.Text(), false) : copied;
}

void StopJobRequests(const fleet::ClusterRecord& record) {
  const std::optional<fleet::JobPlan> plan = fleet::RecordedJobs(record.state());
  if (!plan.has_value()) return;
  const fleet::JobReport report = fleet::ReportIn(record.state(), *plan);
  StopAllocate(record, *plan);
  const absl::Status cancelled = SchedulerOf(*plan).CancelAll(report.WaitingJobs(), true);
  if (!cancelled.ok()) Complain(cancelled);
}

absl::Status EndJobs(const fleet::ClusterRecord& record, const client::Members& silent,
                     std::vector<std::string>* ended) {
  const std::optional<fleet::JobPlan> plan = fleet::RecordedJobs(record.state());
  if (!plan.has_value()) return absl::OkStatus();
  const fleet::SchedulerKind& kind = plan->kind;
  const fleet::Scheduler scheduler = SchedulerOf(*plan);
  const std::string shapes = plan->FileIn(record.state(), fleet::kShapesEnding);
  absl::Status status = kind.IsSlurm() ? scheduler.CancelAll({}, false) : absl::OkStatus();
  if (!kind.IsSlurm() || (status.ok() && !silent.empty())) {
    const auto left = RemoveJobs(*plan, fleet::ShapeRecord(shapes).Recent(), record.LogFolder());
    status = left.status();
    if (!left.ok()) (void)scheduler.CancelAll(fleet::ShapeRecord(shapes).Possible().ids, false);
    for (const pb::Member& member : silent) {
      const std::string& name = member.name();
      if (left.ok() && name.starts_with(kind.WorkerOf("")) && !left->contains(name))
        ended->push_back(name);
    }
  }
  const absl::Status closed = scheduler.Close();
  fleet::CloseJobFolder(*plan, record.LogFolder());
  if (!status.ok()) {
    return absl::UnavailableError(absl::StrCat(
        kind.Title(), " jobs of this cluster may still be running: ", status.message(),
        ". To cancel them later: fanmill down, or ",
        kind.IsSlurm() ? "scancel --name=" : "remove the jobs named ", plan->JobName(),
        kind.Script() == nullptr ? ". After an edit of the script, run fanmill up first" : ""));
  }
  unlink(shapes.c_str());
  if (closed.ok()) return absl::OkStatus();
  return absl::UnavailableError(
      absl::StrCat(kind.Title(), " may still have the cluster's key: ", closed.message(),
                   ". To delete it later: fanmill down"));
}

void ForgetJobs(const fleet::ClusterRecord& record) {
  const fleet::JobPlan plan = fleet::RecordedJobs(record.state()).value_or(fleet::JobPlan());
  if (!fleet::ShapeRecord(plan.FileIn(record.state(), fleet::kShapesEnding))
           .Possible()
           .ids.empty()) {
    Say(absl::StrCat(plan.kind.Title(),
                     " may still have jobs of the last cluster; remove the jobs named ",
                     plan.JobName()));
  }
  for (const char* ending :
       {"", fleet::kReportEnding, fleet::kShapesEnding, fleet::kScriptEnding}) {
    unlink(plan.FileIn(record.state(), ending).c_str());
  }
}

}  // namespace fanmill::cli
