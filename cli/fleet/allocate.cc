// fanmill allocate: requests jobs with workers while tasks wait. `fanmill up --scheduler` starts
// it. It may be killed at any time: the scheduler knows the jobs by their name.
#include <spdlog/spdlog.h>
#include <unistd.h>

#include <algorithm>
#include <bit>
#include <csignal>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "fleet/hosts/fleet_hosts.h"
#include "fleet/jobs/allocation.h"
#include "fleet/jobs/fleet_jobs.h"
#include "fleet/jobs/job_options.h"
#include "fleet/jobs/job_plan.h"
#include "fleet/jobs/new_lines.h"
#include "fleet/jobs/scheduler.h"
#include "fleet/jobs/shape_record.h"
#include "fleet/launch/child_process.h"
#include "fleet/launch/parts.h"
#include "fleet/record/door_record.h"
#include "fleet/record/record_file.h"
#include "fleet/remote_env.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/daemon/flags.h"
#include "lib/os/clock.h"
#include "lib/os/file.h"
#include "lib/os/process.h"
#include "lib/os/stop_signals.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

constexpr Duration kLookEvery = Seconds(5);
constexpr Duration kLookEveryMin = Millis(500);
constexpr Duration kLookPausePerRow = Millis(1);  // a long status costs the controller more
constexpr Duration kSchedulerSilentPause = Seconds(30);
constexpr Duration kListenEvery = Millis(500);
constexpr size_t kLogBytesShown = 300;
constexpr size_t kJobLogLinesRead = 50;

std::string FixForRefusal(const fleet::SchedulerKind& kind, const fleet::JobShape& shape) {
  if (shape.IsPlain()) {
    return absl::StrCat("if an option", kind.IsSlurm() ? " for sbatch" : " or the script",
                        " is wrong, run ", kind.Up(), " again with the right one");
  }
  const std::string start =
      "submit the tasks with smaller needs, or run " + kind.Up() + " again with ";
  if (!kind.IsSlurm()) return start + "options that allow such jobs";
  return absl::StrCat(
      start, "a partition that has such nodes; to see them: sinfo -o '%P %c %m %G'",
      shape.memory_bytes == 0 ? "" : ". If it shows 1 as their memory, pass -- --mem=0");
}

// Carries out what an Allocation decides.
class Allocator {
 public:
  Allocator(fleet::JobPlan plan, std::string state, ClusterOptions cluster)
      : plan_(std::move(plan)),
        state_(std::move(state)),
        cluster_(std::move(cluster)),
        scheduler_(plan_),
        shapes_(plan_.FileIn(state_, fleet::kShapesEnding)),
        allocation_({plan_.workers_max, plan_.job_time, cluster_.controller,
                     std::bind_front(&Allocator::ReadLog, this), plan_.worker.Tags(), plan_.kind,
                     fleet::SlotsPerJob(plan_)}) {
    allocation_.Resume(Now(), shapes_.Recent());
  }

  // Returns the time until the next look.
  Duration Look(client::Cluster& cluster) {
    // Without a controller there is nothing to decide, so the scheduler gets no request.
    absl::StatusOr<pb::CommandReply> status = cluster.Status();
    if (!status.ok()) return kLookEvery;
    std::optional<std::vector<fleet::Job>> queue;
    if (allocation_.NeedsQueue(Now())) {
      queue = ReadQueue();
      // Without the queue, it could request jobs that exist already.
      if (!queue.has_value()) return kSchedulerSilentPause;
      status = cluster.Status();
      if (!status.ok()) return kSchedulerSilentPause;
    }
    const fleet::Allocation::Step step =
        allocation_.Next(Now(), queue.has_value() ? &*queue : nullptr, *status);
    if (!Cancel(step)) {
      allocation_.OnCancelFailed();
      Write(Report());
      return kLookEvery;
    }
    if (queue.has_value() && !plan_.kind.IsSlurm()) RemoveEnded(*queue);
    if (queue.has_value()) shapes_.Keep(allocation_.Possible());
    if (!step.drain.empty()) Drain(cluster, status->members(), step.drain);
    const size_t submitted = step.submit == 0 ? 0 : Submit(step);
    if (step.submit > 0) shapes_.Keep(allocation_.Possible());
    // The queue shows whether the submission has really failed.
    if (step.submit > 0 && submitted == 0) return Duration{0};
    const fleet::JobReport report = Report();
    Write(report);
    if (submitted < step.submit) return kLookEveryMin;
    // The pause collects further needs for one request.
    if ((step.submit > 0 || !step.cancel.empty()) && !report.is_awaited) return kLookEvery;
    return std::clamp(kLookPausePerRow * (status->batches_size() + status->members_size()),
                      kLookEveryMin, kLookEvery);
  }

  void CancelWaiting() { NoteCancel(scheduler_.CancelAll(Report().WaitingJobs(), true)); }

 private:
  fleet::JobReport Report() const { return allocation_.Report(Now(), explain_); }

  std::optional<std::vector<fleet::Job>> ReadQueue() {
    absl::StatusOr<fleet::ScriptAnswer> queue = scheduler_.List();
    if (queue.ok()) {
      shapes_.Apply(*queue);
      notices_ = queue->notices;
      explain_ = queue->explain;
      return std::move(queue->jobs);
    }
    fleet::JobReport report = Report();
    report.Add(plan_.kind.ProblemOf(
                   "silent", std::string(queue.status().message()),
                   absl::StrCat("check that ", plan_.kind.IsSlurm() ? "squeue" : plan_.kind.Title(),
                                " works on this machine; Fanmill retries every 30 s")),
               true);
    Write(report);
    return std::nullopt;
  }

  fleet::JobLog ReadLog(const std::string& job) const {
    const std::string path = scheduler_.FetchLog(job, state_ + "/log");
    return {path, access(path.c_str(), F_OK) == 0, fleet::LastLines(path, kJobLogLinesRead)};
  }

  // Ended pods would pile up. Slurm drops its ended jobs by itself.
  void RemoveEnded(const std::vector<fleet::Job>& queue) {
    std::vector<std::string> ended;
    for (const fleet::Job& job : queue) {
      if (job.phase == fleet::JobPhase::kEnded) ended.push_back(job.id);
    }
    NoteCancel(scheduler_.Remove(ended, state_ + "/log"));
  }

  static std::string Quote(absl::string_view text) {
    return absl::StrCat("\"", Printable(std::string(text), kLogBytesShown), "\"");
  }

  // The report shows a failure until the next list, which brings the jobs back.
  bool NoteCancel(const absl::Status& status) {
    if (status.ok()) return true;
    spdlog::warn("event=cancel_failed text={}", Quote(status.message()));
    notices_.insert(absl::StrCat("further jobs may be in the queue: ", status.message()));
    return false;
  }

  // Returns false if jobs that are not needed may still wait.
  bool Cancel(const fleet::Allocation::Step& step) {
    for (const fleet::ReportedJob& job : step.failed) {
      spdlog::warn("event=failed text={}", Quote(job.Line()));
    }
    NoteCancel(scheduler_.Remove(step.abandon, state_ + "/log"));
    (void)scheduler_.Cancel(step.unseen);  // Most such jobs have ended.
    if (!step.cancel.empty()) spdlog::info("event=cancel jobs={}", step.cancel.size());
    return NoteCancel(scheduler_.Cancel(step.cancel, true));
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
  fleet::JobRequest LargestJob(const fleet::Allocation::Step& step,
                               const std::string& program) const {
    const uint64_t tasks_max = step.shape.IsPlain() ? 1 : fleet::TasksPerJob(plan_, step.shape);
    for (auto tasks = static_cast<uint32_t>(std::clamp<uint64_t>(step.tasks, 1, tasks_max));;
         tasks = std::bit_floor(tasks - 1)) {
      fleet::JobRequest job =
          fleet::RequestOf(plan_, cluster_.controller, program, step.shape, tasks);
      fleet::ScriptAnswer ignored;
      if (tasks == 1 || !absl::IsFailedPrecondition(scheduler_.Check(job, ignored))) return job;
    }
  }

  // Returns the number of job ids that it got.
  size_t Submit(const fleet::Allocation::Step& step) {
    const absl::StatusOr<std::string> program =
        fleet::PrepareNodes(plan_, cluster_.key, fleet::OwnFolder() + "/fanmill-worker");
    const absl::Status shared = program.ok() ? ShareRemoteEnv(state_, plan_) : program.status();
    if (!shared.ok()) {
      Fail("not_shared", shared,
           "name another directory for the jobs' files: run " + plan_.kind.Up() +
               " again with --shared DIR");
      return 0;
    }
    const fleet::JobRequest job = LargestJob(step, *program);
    shapes_.BeginSubmission(step.shape);
    const absl::StatusOr<std::vector<std::string>> jobs =
        scheduler_.Submit(job, step.submit, step.avoid);
    if (!jobs.ok()) {
      Fail("refused", jobs.status(), FixForRefusal(plan_.kind, step.shape));
      return 0;
    }
    spdlog::info("event=submitted jobs={} first={}", jobs->size(), jobs->front());
    allocation_.OnSubmitted(Now(), *jobs);
    return jobs->size();
  }

  void Fail(const char* cause, const absl::Status& why, const std::string& fix) {
    spdlog::warn("event=failed text={}", Quote(why.message()));
    allocation_.OnSubmitFailed(Now(), plan_.kind.ProblemOf(cause, std::string(why.message()), fix));
  }

  // The file serves `fanmill status`, and the log gets each new line of the summary.
  void Write(fleet::JobReport report) {
    report.summary.insert(report.summary.end(), notices_.begin(), notices_.end());
    for (const std::string& line : new_lines_.Take(report.summary))
      spdlog::info("event=jobs text={}", Quote(line));
    const std::string text = report.Text();
    if (text == reported_) return;
    if (ReplaceFile(plan_.FileIn(state_, fleet::kReportEnding), text, false).ok()) reported_ = text;
  }

  const fleet::JobPlan plan_;
  const std::string state_;
  const ClusterOptions cluster_;  // the address and the key that the jobs get
  const fleet::Scheduler scheduler_;
  fleet::ShapeRecord shapes_;
  fleet::Allocation allocation_;
  std::set<std::string> notices_;  // since the last list
  std::string explain_;            // of the last list
  fleet::NewLines new_lines_;
  std::string reported_;
};

int Allocate(const std::string& state, const ClusterOptions& options) {
  IgnoreHangupWithoutTerminal();
  CommonFlags flags;
  flags.program = "fanmill-allocate";
  StartLogging(flags);
  const std::optional<fleet::JobPlan> plan = fleet::RecordedJobs(state);
  if (!plan.has_value()) {
    Say(absl::StrCat("no jobs are requested for the cluster in ", state,
                     "; to request some: fanmill up --slurm --time 4h, or pass --scheduler"));
    return kExitUsage;
  }
  const auto cluster = Connect(options);
  if (!cluster.ok()) return Complain(cluster.status());
  const std::string door = fleet::RecordedDoor(state);
  Allocator allocator(*plan, state,
                      door.empty() ? options : ClusterOptions{door, fleet::FleetTicketFile(state)});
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

struct AllocateOptions {
  std::string state;
  JobOptions jobs;
  std::string remote_env;
  uint32_t slots = 0;
};

// Serves a cluster that `fanmill up` has not started. A second process, or `fanmill down`, ends
// this one.
int AllocateAlone(const AllocateOptions& options, const ClusterOptions& cluster) {
  // The first process of a container has no default actions.
  std::signal(SIGTERM, [](int) { _exit(kExitOk); });
  absl::StatusOr<std::optional<fleet::JobPlan>> plan = options.jobs.Read(options.slots, {});
  if (!plan.ok()) return Complain(plan.status());
  const absl::StatusOr<fleet::ClusterRecord> record = OpenRecord(options.state, kLookEvery);
  if (!record.ok()) return Complain(record.status());
  const bool is_of_up = !record->processes().empty();
  if (is_of_up || cluster.controller.empty() || cluster.key.empty()) {
    Say(is_of_up ? "fanmill up uses this --state; name another one, or run fanmill up --scheduler"
                 : "fanmill allocate --scheduler needs --controller and --key");
    return kExitUsage;
  }
  absl::Status status = CheckScheduler(*record, **plan);
  if (status.ok()) status = RecordJobs(*record, **plan, cluster.controller);
  if (status.ok()) status = fleet::WriteRecordLines(record->AddressFile(), {cluster.controller});
  if (status.ok()) status = RecordRemoteEnv(options.state, options.remote_env);
  if (status.ok()) RenewRemoteEnv(*record, {}, record->hosts());
  record->AllowInterruption();
  return status.ok() ? Allocate(options.state, cluster) : Complain(status);
}

}  // namespace

void AddAllocate(CommandSpec& app, CommandLine& line) {
  auto options = std::make_shared<AllocateOptions>();
  CommandSpec* allocate =
      app.AddSubcommand("allocate",
                        "Request jobs for workers while tasks wait.\n\n"
                        "fanmill up --scheduler starts this command and records its options. For "
                        "servers that were started in another way, "
                        "run it with --scheduler, --controller, --key and a --state that lasts.");
  allocate->heading = kUnlisted;
  allocate->option_group = kExecutionOptions;
  options->jobs.AddTo(*allocate);
  AddRemoteEnvOption(*allocate, options->remote_env)->Needs(allocate->FindOption("--scheduler"));
  allocate->AddOption("--slots", options->slots, "run N tasks at once in each job")
      ->Range(1, kSlotsPerWorkerMax)
      ->ValueName("N");
  allocate->option_group = kGeneralOptions;
  AddStateOption(*allocate, options->state);
  allocate->run = [&line, options] {
    options->jobs.passed_on = line.command;
    const bool is_recorded = options->jobs.scheduler.empty() && options->jobs.job_time.empty();
    return is_recorded ? Allocate(options->state, line.cluster)
                       : AllocateAlone(*options, line.cluster);
  };
}

}  // namespace fanmill::cli
