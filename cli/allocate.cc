// fanmill allocate: requests Slurm jobs with workers while tasks wait. `fanmill up --slurm` starts
// it. It may be killed at any time: Slurm knows the jobs by their name.
#include <spdlog/spdlog.h>

#include <fstream>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cli/base/command.h"
#include "cli/fleet_hosts.h"
#include "cli/fleet_slurm.h"
#include "lib/core/printable.h"
#include "lib/daemon/flags.h"
#include "lib/fleet/allocation.h"
#include "lib/fleet/parts.h"
#include "lib/fleet/slurm.h"
#include "lib/fleet/slurm_plan.h"
#include "lib/os/clock.h"
#include "lib/os/file.h"
#include "lib/os/process.h"
#include "lib/os/stop_signals.h"

namespace fanmill::cli {
namespace {

constexpr Duration kLookEvery = Seconds(5);
constexpr Duration kSlurmSilentPause = Seconds(30);
constexpr Duration kListenEvery = Millis(500);
constexpr size_t kLogBytesShown = 300;

// Why a worker ended, as the last lines of its log tell. A job whose node does not see the shared
// directory has no log.
std::string ReasonIn(const std::string& log) {
  constexpr std::string_view kText = " text=\"";
  std::string last;
  std::ifstream file(log);
  if (!file.is_open()) {
    return absl::StrCat("there is no ", log,
                        ". If Slurm's nodes do not share this directory, name another one: fanmill "
                        "up --slurm --shared DIR");
  }
  for (std::string line; std::getline(file, line);) {
    if (!line.empty() && line.find(" event=left ") == std::string::npos) last = std::move(line);
  }
  if (last.empty()) return absl::StrCat(log, " gives no reason");
  const size_t text = last.find(kText);
  if (text != std::string::npos) {
    last.erase(0, text + kText.size());
    if (last.ends_with('"')) last.pop_back();  // a full disk may have cut the line
  }
  return Printable(last, kLogBytesShown);
}

// Carries out what an Allocation decides.
class Allocator {
 public:
  Allocator(fleet::SlurmPlan plan, std::string state, ClusterOptions cluster)
      : plan_(std::move(plan)),
        state_(std::move(state)),
        cluster_(std::move(cluster)),
        slurm_(plan_.JobName()),
        allocation_({plan_.workers_max, plan_.job_time}) {}

  // Returns the time until the next look.
  Duration Look(client::Cluster& cluster) {
    std::optional<std::vector<fleet::Job>> queue;
    if (allocation_.NeedsQueue(Now())) {
      absl::StatusOr<std::vector<fleet::Job>> jobs = slurm_.Queue();
      // Without the queue, it could request jobs that exist already.
      if (!jobs.ok()) {
        Report(std::string(jobs.status().message()));
        return kSlurmSilentPause;
      }
      queue = *std::move(jobs);
    }
    const absl::StatusOr<client::ClusterStatus> status = cluster.Status();
    if (status.ok()) {
      Do(allocation_.Next(Now(), queue.has_value() ? &*queue : nullptr, *status));
      Report(allocation_.Describe(Now()));
    }
    return kLookEvery;
  }

  void CancelWaiting() {
    const absl::Status cancelled = slurm_.CancelAllWaiting();
    if (!cancelled.ok()) spdlog::warn("event=cancel_failed text={}", Quote(cancelled));
  }

 private:
  static std::string Quote(const absl::Status& status) {
    return absl::StrCat("\"", Printable(std::string(status.message()), kLogBytesShown), "\"");
  }

  void Do(const fleet::Allocation::Step& step) {
    if (!step.failed.empty()) {
      const std::string& job = step.failed.front();
      Fail(absl::StrCat("job ", job, " ended before its worker joined the cluster: ",
                        ReasonIn(plan_.LogOf(job))));
    }
    if (!step.cancel.empty()) {
      spdlog::info("event=cancel jobs={}", step.cancel.size());
      const absl::Status cancelled = slurm_.CancelWaiting(step.cancel);
      if (!cancelled.ok()) spdlog::info("event=cancel_failed text={}", Quote(cancelled));
    }
    if (step.submit > 0) Submit(step.submit);
  }

  void Submit(uint32_t count) {
    const absl::StatusOr<std::string> program =
        fleet::PrepareNodes(plan_, cluster_.key, fleet::OwnFolder() + "/fanmill-worker");
    if (!program.ok()) return Fail(std::string(program.status().message()));
    const absl::StatusOr<std::vector<std::string>> jobs =
        slurm_.Submit(fleet::JobsOf(plan_, cluster_.controller, *program), count);
    if (!jobs.ok()) return Fail(std::string(jobs.status().message()));
    spdlog::info("event=submitted jobs={} first={}", count, jobs->front());
    allocation_.OnSubmitted(*jobs);
  }

  void Fail(const std::string& why) {
    spdlog::warn("event=failed text=\"{}\"", why);
    allocation_.OnFailure(Now(), why);
  }

  // For `fanmill status`.
  void Report(const std::string& text) {
    if (text == reported_) return;
    const absl::Status written =
        ReplaceFile(absl::StrCat(state_, "/", fleet::kSlurmStatusFile), text + "\n", false);
    if (written.ok()) reported_ = text;
  }

  const fleet::SlurmPlan plan_;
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
  const std::optional<fleet::SlurmPlan> plan = RecordedSlurm(state);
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
