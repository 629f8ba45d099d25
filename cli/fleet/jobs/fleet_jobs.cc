#include "cli/fleet/jobs/fleet_jobs.h"

#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cli/base/command.h"
#include "cli/base/command_words.h"
#include "cli/fleet/hosts/fleet_hosts.h"
#include "cli/fleet/jobs/slurm_options.h"
#include "cli/fleet/launch/launch.h"
#include "cli/fleet/record/record_file.h"
#include "lib/core/printable.h"
#include "lib/daemon/flags.h"
#include "lib/journal/state_directory.h"
#include "lib/net/address.h"
#include "lib/net/own_cluster.h"
#include "lib/os/clock.h"
#include "lib/os/file.h"
#include "lib/os/subprocess.h"

namespace fanmill::cli {
namespace {

constexpr uint32_t kSlurmWorkersMax = 5000;
constexpr Duration kJobTimeMin = Seconds(300);
constexpr Duration kAllocateEndPatience = Seconds(5);
constexpr Duration kJobNoticeEvery = Seconds(1);

absl::Status Refused(const std::string& why) { return absl::InvalidArgumentError(why); }

std::string PlanFileIn(const std::string& state) {
  return absl::StrCat(state, "/", fleet::kJobPlanFile);
}

std::string ReportFileIn(const std::string& state) {
  return absl::StrCat(state, "/", fleet::kJobStatusFile);
}

std::string IsSlurmTime(const std::string& typed) {
  if (fleet::ParseSlurmTime(typed) >= Seconds(1)) return "";
  return absl::StrCat("'", Printable(typed, kTypedBytesShown),
                      "' is not a duration of at least 1s; write one such as 30m, 4h, 2d, 04:00:00 "
                      "or 1-12");
}

// REQUIRES: `typed` is empty, or IsSlurmTime accepts it.
Duration ReadSlurmTime(const char* option, const std::string& typed) {
  if (!typed.empty() && typed.find_first_not_of("0123456789") == std::string::npos) {
    Say(absl::StrCat(option, " ", typed,
                     " means seconds here, unlike in Slurm; for minutes, write ", typed, "m"));
  }
  return fleet::ParseSlurmTime(typed).value_or(Duration{0});
}

absl::StatusOr<std::string> SharedFolderOf(const std::string& typed) {
  const char* const home = std::getenv("HOME");
  if (typed.empty() && home == nullptr) {
    return Refused("HOME is not set; name a directory that Slurm's nodes share with --shared DIR");
  }
  std::error_code error;
  std::string folder = std::filesystem::absolute(
      typed.empty() ? absl::StrCat(home, "/.cache/fanmill") : typed, error);
  if (error) return Refused("the current directory no longer exists; give --shared a full path");
  // After a backslash, Slurm would not put the job's id into the name of its log.
  if (folder.find_first_of("\\\n") == std::string::npos) return folder;
  return Refused(absl::StrCat("Slurm cannot write logs to ", Printable(folder, kTypedBytesShown),
                              "; name a directory without a backslash or a line break in its path "
                              "with --shared DIR"));
}

absl::Status CheckNodesReach(const fleet::JobPlan& plan, const std::string& controller) {
  const absl::StatusOr<Address> address = ParseAddress(controller, kControlPort);
  if (!address.ok() || !IsLocal(*address)) return address.status();
  return CheckSeenAsLocal(*address, fleet::SlurmOf(plan).AddressSeenByNodes(),
                          "Slurm's nodes: fanmill down, then fanmill up --slurm without a loopback "
                          "address in --address or --listen; its batches continue");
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
void StopAllocate(const fleet::ClusterRecord& record) {
  std::vector<fleet::RecordedProcess> running = record.Running();
  std::erase_if(running, [](const fleet::RecordedProcess& process) {
    return process.name != fleet::kAllocate;
  });
  for (const fleet::RecordedProcess& process : running) process.Signal(SIGTERM);
  fleet::AwaitEnds(running, kAllocateEndPatience);
  unlink(ReportFileIn(record.state()).c_str());
}

}  // namespace

void JobOptions::AddTo(CommandSpec& app) {
  auto* const flag = app.AddFlag(
      "--slurm", slurm,
      "run workers as Slurm jobs, which are submitted while tasks wait. Options behind -- go to "
      "sbatch");
  app.AddOption("--time", job_time,
                "time limit of each Slurm job, such as 4h, 04:00:00 or 1-12; at least 5m, and "
                "required with --slurm")
      ->Check(IsSlurmTime)
      ->ValueName("DURATION")
      ->Needs(flag);
  app.AddOption("--max-workers", workers_max, "run at most N workers as Slurm jobs")
      ->Range(1, kSlurmWorkersMax)
      ->ShowDefault()
      ->Needs(flag)
      ->ValueName("N");
  app.AddOption("--idle-timeout", idle_time, "a Slurm job ends after this time without a task")
      ->Check(IsSlurmTime)
      ->ValueName("DURATION")
      ->Needs(flag)
      ->ShowDefault();
  app.AddOption("--shared", shared,
                "directory that this machine and Slurm's nodes share, for the worker program, the "
                "key and the logs")
      ->Check(NotEmpty)
      ->Needs(flag)
      ->Default("~/.cache/fanmill")
      ->ValueName("DIR");
  // HOST takes all other words; these are taken out before.
  app.Add(kPassedOn, Option::Takes::kOneValue, "options for sbatch, with --slurm")
      ->Usage("[-- SBATCH_OPTION...]");
}

absl::StatusOr<std::optional<fleet::JobPlan>> JobOptions::Read(
    uint32_t slots, const fleet::WorkerSettings& worker) const {
  if (!slurm && sbatch.empty()) return std::nullopt;
  if (!slurm) return Refused("the words behind -- are options for sbatch, and need --slurm");
  if (absl::Status usable = fleet::CheckSbatchOptions(sbatch); !usable.ok()) return usable;
  fleet::JobPlan plan;
  plan.job_time = ReadSlurmTime("--time", job_time);
  if (plan.job_time < kJobTimeMin) {
    return Refused("--slurm needs the time limit of a job, at least 5m; for example: --time 4h");
  }
  const absl::StatusOr<std::string> folder = SharedFolderOf(shared);
  if (!folder.ok()) return folder.status();
  const absl::StatusOr<fleet::SlurmVariables> variables =
      fleet::SlurmVariablesOf(ProcessVariables());
  if (!variables.ok()) return variables.status();
  for (const std::string& notice : variables->ignored) Say(notice);
  std::error_code deleted;
  plan.shared = *folder;
  plan.idle_time = ReadSlurmTime("--idle-timeout", idle_time);
  plan.workers_max = workers_max;
  plan.slots = slots;
  plan.options = sbatch;
  plan.variables = variables->settings;
  plan.directory = std::filesystem::current_path(deleted);
  plan.worker = worker;
  return plan;
}

std::optional<fleet::JobPlan> RecordedJobs(const std::string& state) {
  const std::string text = fleet::RecordText(PlanFileIn(state));
  if (text.empty()) return std::nullopt;
  return fleet::JobPlan::Parse(text);
}

absl::Status RecordJobs(const fleet::ClusterRecord& record, fleet::JobPlan plan,
                        const std::string& controller) {
  absl::StatusOr<std::string> id = record.Id();
  if (!id.ok()) return id.status();
  plan.cluster = *std::move(id);
  if (absl::Status own = fleet::MakeSharedDirectory(plan.shared); !own.ok()) return own;
  if (absl::Status reached = CheckNodesReach(plan, controller); !reached.ok()) return reached;
  SayUnusedVariables(plan);
  absl::Status accepted =
      fleet::SlurmOf(plan).Check(fleet::JobsOf(plan, controller, "fanmill-worker"));
  // Where nodes are down for a while, Slurm refuses this test, and accepts the job itself.
  if (absl::IsFailedPrecondition(accepted)) {
    Say(absl::StrCat("Slurm would refuse a job now: ", std::string(accepted.message())));
  } else if (!accepted.ok()) {
    return accepted;
  }
  if (std::optional<fleet::JobPlan> old = RecordedJobs(record.state())) {
    const bool has_moved = std::exchange(old->directory, plan.directory) != plan.directory;
    // After a failure, a new process retries at once.
    const auto report = fleet::JobReport::Parse(fleet::RecordText(ReportFileIn(record.state())));
    const bool has_failed =
        !report.problems.empty() ||
        std::ranges::count(report.jobs, "failed", &fleet::ReportedJob::state) > 0;
    if (old->Text() != plan.Text()) {
      if (fleet::IsRunning(record.processes(), fleet::kAllocate)) {
        Say("the new Slurm options apply to new jobs; running jobs keep the earlier ones");
      }
      StopJobRequests(record);
      if (old->JobFolder() != plan.JobFolder()) fleet::CloseJobFolder(*old, record.LogFolder());
    } else if (has_moved || has_failed) {
      StopAllocate(record);  // waiting jobs keep their place in the queue
    }
  }
  return ReplaceFile(PlanFileIn(record.state()), plan.Text(), false);
}

void StopJobRequests(const fleet::ClusterRecord& record) {
  const std::optional<fleet::JobPlan> plan = RecordedJobs(record.state());
  if (!plan.has_value()) return;
  StopAllocate(record);
  const absl::Status cancelled = fleet::SlurmOf(*plan).CancelAllWaiting();
  if (!cancelled.ok()) Complain(cancelled);
}

absl::Status EndJobs(const fleet::ClusterRecord& record) {
  const std::optional<fleet::JobPlan> plan = RecordedJobs(record.state());
  if (!plan.has_value()) return absl::OkStatus();
  absl::Status cancelled = fleet::SlurmOf(*plan).CancelAll();
  fleet::CloseJobFolder(*plan, record.LogFolder());
  if (cancelled.ok()) return cancelled;
  return absl::UnavailableError(absl::StrCat(
      "Slurm jobs of this cluster may still be running: ", std::string(cancelled.message()),
      ". To cancel them later: fanmill down, or scancel --name=", plan->JobName()));
}

void ForgetJobs(const fleet::ClusterRecord& record) {
  unlink(PlanFileIn(record.state()).c_str());
  unlink(ReportFileIn(record.state()).c_str());
}

std::optional<fleet::JobPlan> JobPlanOf(const std::string& controller) {
  const std::string state = OwnState();
  std::optional<fleet::JobPlan> plan = RecordedJobs(state);
  if (plan.has_value() && !fleet::IsRecordedController(state, controller)) return std::nullopt;
  return plan;
}

fleet::JobReport JobReportOf(const std::string& controller) {
  if (!JobPlanOf(controller).has_value()) return {};
  const std::string state = OwnState();
  fleet::JobReport report;
  // Another login node sees the report, but none of the processes.
  const std::vector<fleet::RecordedProcess> processes = fleet::RecordedProcesses(state);
  if (fleet::IsRunning(processes, "controller") && !fleet::IsRunning(processes, fleet::kAllocate)) {
    report.Add({"slurm_allocate_ended", "no jobs are requested, because fanmill allocate has ended",
                "start it again: fanmill up"},
               true);
    return report;
  }
  report = fleet::JobReport::Parse(fleet::RecordText(ReportFileIn(state)));
  if (report.summary.empty()) report.summary = {"starting"};
  return report;
}

std::string JobStatus(const std::string& controller) {
  const fleet::JobReport report = JobReportOf(controller);
  std::string text;
  for (const std::string& line : report.summary) absl::StrAppend(&text, line, "\n");
  for (const fleet::ReportedJob& job : report.jobs) absl::StrAppend(&text, job.Line(), "\n");
  return text;
}

std::string WaitingInFleet(const std::string& controller, const pb::BatchProgress& batch) {
  const std::string& waiting = batch.waiting();
  if (client::WaitKindOf(batch) != pb::WAIT_NO_WORKER) return waiting;
  if (JobPlanOf(controller).has_value()) return waiting + "; workers run as Slurm jobs";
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
  const fleet::JobReport report = JobReportOf(controller_);
  if (!report.is_awaited || !printed_.IsNew(absl::StrJoin(report.summary, "\n"))) return;
  for (const std::string& line : report.summary) Say("Slurm: " + line);
}

}  // namespace fanmill::cli
