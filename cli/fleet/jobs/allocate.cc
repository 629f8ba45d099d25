// fanmill allocate: requests Slurm jobs with workers while tasks wait. `fanmill up --slurm` starts
// it. It may be killed at any time: Slurm knows the jobs by their name.
#include <spdlog/spdlog.h>
#include <unistd.h>

#include <algorithm>
#include <bit>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cli/base/command.h"
#include "cli/fleet/hosts/fleet_hosts.h"
#include "cli/fleet/jobs/allocation.h"
#include "cli/fleet/jobs/fleet_jobs.h"
#include "cli/fleet/jobs/job_plan.h"
#include "cli/fleet/jobs/scheduler.h"
#include "cli/fleet/launch/child_process.h"
#include "cli/fleet/launch/parts.h"
#include "lib/core/printable.h"
#include "lib/daemon/flags.h"
#include "lib/os/clock.h"
#include "lib/os/file.h"
#include "lib/os/process.h"
#include "lib/os/stop_signals.h"

namespace fanmill::cli {
namespace {

constexpr Duration kLookEvery = Seconds(5);
constexpr Duration kLookEveryIfAwaited = Seconds(1);  // the user watches the report
constexpr Duration kSlurmSilentPause = Seconds(30);
constexpr Duration kListenEvery = Millis(500);
constexpr int kBatchesOfQuickLookMax = 1000;  // a longer list costs the controller too much
constexpr size_t kLogBytesShown = 300;
constexpr size_t kJobLogLinesRead = 50;

fleet::JobLog ReadJobLog(const fleet::JobPlan& plan, const std::string& job) {
  const std::string path = plan.LogOf(job);
  return {path, access(path.c_str(), F_OK) == 0, fleet::LastLines(path, kJobLogLinesRead)};
}

std::string FixForRefusal(const fleet::JobShape& shape) {
  if (shape.IsPlain()) {
    return "if an option for sbatch is wrong, run fanmill up --slurm again with the right one";
  }
  return absl::StrCat(
      "submit the tasks with smaller needs, or run fanmill up --slurm again with a partition that "
      "has such nodes; to see them: sinfo -o '%P %c %m %G'",
      shape.memory_bytes == 0 ? "" : ". If it shows 1 as their memory, pass -- --mem=0");
}

// Carries out what an Allocation decides.
class Allocator {
 public:
  Allocator(fleet::JobPlan plan, std::string state, ClusterOptions cluster)
      : plan_(std::move(plan)),
        state_(std::move(state)),
        cluster_(std::move(cluster)),
        slurm_(fleet::SlurmOf(plan_)),
        allocation_({plan_.workers_max, plan_.job_time, cluster_.controller,
                     std::bind_front(ReadJobLog, plan_), plan_.worker.Tags()}) {}

  // Returns the time until the next look.
  Duration Look(client::Cluster& cluster) {
    // Without a controller there is nothing to decide, so Slurm gets no request.
    absl::StatusOr<pb::CommandReply> status = cluster.Status();
    if (!status.ok()) return kLookEvery;
    std::optional<std::vector<fleet::Job>> queue;
    if (allocation_.NeedsQueue(Now())) {
      absl::StatusOr<std::vector<fleet::Job>> jobs = slurm_.Queue();
      // Without the queue, it could request jobs that exist already.
      if (!jobs.ok()) {
        fleet::JobReport report = allocation_.Report(Now());
        report.Add({"slurm_silent", std::string(jobs.status().message()),
                    "check that squeue works on this machine; Fanmill retries every 30 s"},
                   true);
        Write(report);
        return kSlurmSilentPause;
      }
      queue = *std::move(jobs);
      status = cluster.Status();
      if (!status.ok()) return kSlurmSilentPause;
    }
    const fleet::Allocation::Step step =
        allocation_.Next(Now(), queue.has_value() ? &*queue : nullptr, *status);
    Cancel(step);
    if (!step.drain.empty()) Drain(cluster, status->members(), step.drain);
    // The queue shows whether the submission has really failed.
    if (step.submit > 0 && !Submit(step)) return Duration{0};
    const fleet::JobReport report = allocation_.Report(Now());
    Write(report);
    const bool is_quick = report.is_awaited && status->batches_size() <= kBatchesOfQuickLookMax;
    return is_quick ? kLookEveryIfAwaited : kLookEvery;
  }

  void CancelWaiting() { LogCancel(slurm_.CancelAllWaiting()); }

 private:
  static std::string Quote(absl::string_view text) {
    return absl::StrCat("\"", Printable(std::string(text), kLogBytesShown), "\"");
  }

  static void LogCancel(const absl::Status& status) {
    if (!status.ok()) spdlog::warn("event=cancel_failed text={}", Quote(status.message()));
  }

  void Cancel(const fleet::Allocation::Step& step) {
    for (const fleet::ReportedJob& job : step.failed) {
      spdlog::warn("event=failed text={}", Quote(job.Line()));
    }
    LogCancel(slurm_.Cancel(step.abandon));
    if (!step.cancel.empty()) spdlog::info("event=cancel jobs={}", step.cancel.size());
    LogCancel(slurm_.CancelWaiting(step.cancel));
  }

  // A later step repeats a request that fails.
  static void Drain(client::Cluster& cluster, const client::Members& members,
                    const std::string& name) {
    client::Members workers;
    for (const pb::Member& member : members) {
      if (member.name() == name && !member.gone()) *workers.Add() = member;
    }
    spdlog::info("event=drain worker={}", Quote(name));
    (void)cluster.Drain(workers, false);
  }

  // The nodes may have CPUs for more tasks than they have GPUs or memory for.
  fleet::SlurmJobs LargestJobs(const fleet::Allocation::Step& step,
                               const std::string& program) const {
    const uint64_t tasks_max = step.shape.IsPlain() ? 1 : fleet::TasksPerJob(plan_, step.shape);
    for (auto tasks = static_cast<uint32_t>(std::clamp<uint64_t>(step.tasks, 1, tasks_max));;
         tasks = std::bit_floor(tasks - 1)) {
      fleet::SlurmJobs jobs = fleet::JobsOf(plan_, cluster_.controller, program, step.shape, tasks);
      if (tasks == 1 || !absl::IsFailedPrecondition(slurm_.Check(jobs))) return jobs;
    }
  }

  // Returns false if it got no job ids.
  bool Submit(const fleet::Allocation::Step& step) {
    const absl::StatusOr<std::string> program =
        fleet::PrepareNodes(plan_, cluster_.key, fleet::OwnFolder() + "/fanmill-worker");
    if (!program.ok()) {
      Fail("slurm_not_shared", program.status(),
           "name another directory for the jobs' files: fanmill up --slurm --shared DIR");
      return false;
    }
    const absl::StatusOr<std::vector<std::string>> jobs =
        slurm_.Submit(LargestJobs(step, *program), step.submit);
    if (!jobs.ok()) {
      Fail("slurm_refused", jobs.status(), FixForRefusal(step.shape));
      return false;
    }
    spdlog::info("event=submitted jobs={} first={}", jobs->size(), jobs->front());
    allocation_.OnSubmitted(*jobs);
    return true;
  }

  void Fail(const char* cause, const absl::Status& why, const std::string& fix) {
    spdlog::warn("event=failed text={}", Quote(why.message()));
    allocation_.OnSubmitFailed(Now(), {cause, std::string(why.message()), fix});
  }

  // For `fanmill status`.
  void Write(const fleet::JobReport& report) {
    const std::string text = report.Text();
    if (text == reported_) return;
    const absl::Status written =
        ReplaceFile(absl::StrCat(state_, "/", fleet::kJobStatusFile), text, false);
    if (written.ok()) reported_ = text;
  }

  const fleet::JobPlan plan_;
  const std::string state_;
  const ClusterOptions cluster_;
  const fleet::Slurm slurm_;
  fleet::Allocation allocation_;
  std::string reported_;
};

int Allocate(const std::string& state, const ClusterOptions& options) {
  IgnoreHangupWithoutTerminal();
  CommonFlags flags;
  flags.program = "fanmill-allocate";
  StartLogging(flags);
  const std::optional<fleet::JobPlan> plan = RecordedJobs(state);
  if (!plan.has_value()) {
    Say(absl::StrCat("no Slurm jobs are requested for the cluster in ", state,
                     "; to request some: fanmill up --slurm --time 4h"));
    return kExitUsage;
  }
  const auto cluster = Connect(options);
  if (!cluster.ok()) return Complain(cluster.status());
  Allocator allocator(*plan, state, options);
  // Until the controller answers, and through its restarts.
  while (!(*cluster)->Listen().ok()) WaitFor(kListenEvery);
  while (true) {
    const Duration pause = allocator.Look(**cluster);
    const Instant next = After(Now(), pause);
    while (Now() < next) {
      if ((*cluster)->ShutdownHeard()) {
        allocator.CancelWaiting();
        return kExitOk;
      }
      WaitFor(kListenEvery);
    }
  }
}

}  // namespace

void AddAllocate(CommandSpec& app, CommandLine& line) {
  auto state = std::make_shared<std::string>();
  CommandSpec* allocate =
      app.AddSubcommand("allocate",
                        "Request Slurm jobs for workers while tasks wait.\n\n"
                        "fanmill up --slurm starts this command and records its options.");
  allocate->heading = kUnlisted;
  allocate->option_group = kExecutionOptions;
  allocate->Add("--slurm", Option::Takes::kNothing, "use Slurm")->Required();
  allocate->option_group = kGeneralOptions;
  AddStateOption(*allocate, *state);
  allocate->run = [&line, state] { return Allocate(*state, line.cluster); };
}

}  // namespace fanmill::cli
