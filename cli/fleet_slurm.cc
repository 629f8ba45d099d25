#include "cli/fleet_slurm.h"

#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "cli/base/command.h"
#include "cli/base/command_words.h"
#include "lib/core/duration_text.h"
#include "lib/core/printable.h"
#include "lib/daemon/flags.h"
#include "lib/fleet/launch.h"
#include "lib/journal/state_directory.h"
#include "lib/net/address.h"
#include "lib/net/own_cluster.h"
#include "lib/os/file.h"
#include "lib/os/own_directory.h"

namespace fanmill::cli {
namespace {

constexpr uint32_t kSlurmWorkersMax = 5000;
constexpr Duration kJobTimeMin = Seconds(300);
constexpr Duration kAllocateEndPatience = Seconds(5);

std::string ReadText(const std::string& path) {
  std::ifstream file(path);
  return {std::istreambuf_iterator<char>(file), {}};
}

absl::Status Refused(const std::string& why) { return absl::InvalidArgumentError(why); }

absl::Status CheckSbatchOptions(const std::vector<std::string>& options) {
  if (!options.empty() && !options.front().starts_with("-")) {
    return Refused(absl::StrCat("'", Printable(options.front(), kTypedBytesShown),
                                "' is not an option of sbatch; write for example: -- "
                                "--partition=p1 --account=x"));
  }
  // squeue and scancel would look for the jobs in this machine's own Slurm cluster.
  const bool is_elsewhere = std::ranges::any_of(options, [](const std::string& option) {
    return option.starts_with("-M") || option.starts_with("--clusters");
  });
  if (is_elsewhere) {
    return Refused(
        "--slurm cannot submit jobs to another Slurm cluster (--clusters); run fanmill up on a "
        "login node of that cluster");
  }
  const bool has_break = std::ranges::any_of(
      options, [](const std::string& option) { return option.find('\n') != std::string::npos; });
  return has_break ? Refused("an option for sbatch cannot contain a line break") : absl::OkStatus();
}

// `fanmill allocate` may be stopped at any time.
void StopAllocate(const fleet::ClusterRecord& record) {
  std::vector<fleet::RecordedProcess> running = record.Running();
  std::erase_if(running, [](const fleet::RecordedProcess& process) {
    return process.name != fleet::kAllocate;
  });
  for (const fleet::RecordedProcess& process : running) process.Signal(SIGTERM);
  fleet::AwaitEnds(running, kAllocateEndPatience);
}

}  // namespace

void SlurmOptions::AddTo(CommandSpec& app) {
  auto* const flag = app.AddFlag(
      "--slurm", slurm,
      "run workers as Slurm jobs, which are submitted while tasks wait. Options behind -- go to "
      "sbatch");
  AddDuration(app, "--time", job_time, Seconds(1),
              "time limit of each Slurm job, at least 5m; required with --slurm")
      ->Needs(flag);
  app.AddOption("--max-workers", workers_max, "run at most N workers as Slurm jobs")
      ->Range(1, kSlurmWorkersMax)
      ->ShowDefault()
      ->Needs(flag)
      ->ValueName("N");
  AddDuration(app, "--idle-timeout", idle_time, Seconds(1),
              "a Slurm job ends after this time without a task")
      ->Needs(flag)
      ->Default(FormatDuration(idle_time));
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

absl::StatusOr<std::optional<fleet::SlurmPlan>> SlurmOptions::Read(
    uint32_t slots, const fleet::WorkerSettings& worker) const {
  if (!slurm && sbatch.empty()) return std::nullopt;
  if (!slurm) return Refused("the words behind -- are options for sbatch, and need --slurm");
  if (job_time < kJobTimeMin) {
    return Refused("--slurm needs the time limit of a job, at least 5m; for example: --time 4h");
  }
  if (absl::Status usable = CheckSbatchOptions(sbatch); !usable.ok()) return usable;
  const char* const home = std::getenv("HOME");
  if (shared.empty() && home == nullptr) {
    return Refused("HOME is not set; name a directory that Slurm's nodes share with --shared DIR");
  }
  std::error_code error;
  fleet::SlurmPlan plan;
  plan.shared = shared.empty() ? absl::StrCat(home, "/.cache/fanmill")
                               : std::filesystem::absolute(shared, error).string();
  plan.job_time = job_time;
  plan.idle_time = idle_time;
  plan.workers_max = workers_max;
  plan.slots = slots;
  plan.options = sbatch;
  return plan;
}

std::optional<fleet::SlurmPlan> RecordedSlurm(const std::string& state) {
  const std::string text = ReadText(absl::StrCat(state, "/", fleet::kSlurmPlanFile));
  if (text.empty()) return std::nullopt;
  return fleet::SlurmPlan::Parse(text);
}

absl::StatusOr<std::string> AddressSeenBySlurm() {
  const absl::StatusOr<std::string> node = fleet::SlurmNodeAddress();
  if (!node.ok()) return node.status();
  const absl::StatusOr<std::string> host = ResolveHost(*node);
  if (!host.ok()) {
    return absl::UnavailableError(
        absl::StrCat("could not determine the address of this machine that Slurm's nodes see (",
                     std::string(host.status().message()), "); pass it with --address HOST"));
  }
  return OwnHostTowards(Address{*host, kControlPort, ""});
}

absl::Status RecordSlurm(const fleet::ClusterRecord& record, fleet::SlurmPlan plan,
                         const std::string& controller) {
  absl::StatusOr<std::string> id = record.Id();
  if (!id.ok()) return id.status();
  plan.cluster = *std::move(id);
  if (absl::Status own = MakeOwnDirectory(plan.shared); !own.ok()) {
    return {own.code(), absl::StrReplaceAll(own.message(), {{"--state DIR", "--shared DIR"},
                                                            {"state directory", "directory"}})};
  }
  const absl::StatusOr<Address> address = ParseAddress(controller, kControlPort);
  if (!address.ok()) return address.status();
  if (IsLocal(*address)) {
    const absl::StatusOr<std::string> seen = AddressSeenBySlurm();
    if (!seen.ok()) return seen.status();
    if (!address->tcp() || !IsLocal(Address{*seen, 0, ""})) {
      return absl::FailedPreconditionError(absl::StrCat(
          "the cluster at ", address->ForPeople(),
          " accepts only workers on this machine. To use Slurm's nodes: fanmill down, then fanmill "
          "up --slurm; its batches continue"));
    }
  }
  const fleet::Slurm slurm(plan.JobName());
  absl::Status accepted = slurm.Check(fleet::JobsOf(plan, controller, "fanmill-worker"));
  // Where nodes are down for a while, Slurm refuses this test, and accepts the job itself.
  if (absl::IsFailedPrecondition(accepted)) {
    Say(absl::StrCat("Slurm would refuse a job now: ", std::string(accepted.message())));
  } else if (!accepted.ok()) {
    return accepted;
  }
  const std::string file = absl::StrCat(record.state(), "/", fleet::kSlurmPlanFile);
  const std::string text = plan.Text();
  if (ReadText(file) == text) return absl::OkStatus();
  StopSlurmRequests(record);
  return ReplaceFile(file, text, false);
}

void StopSlurmRequests(const fleet::ClusterRecord& record) {
  const std::optional<fleet::SlurmPlan> plan = RecordedSlurm(record.state());
  if (!plan.has_value()) return;
  StopAllocate(record);
  const absl::Status cancelled = fleet::Slurm(plan->JobName()).CancelAllWaiting();
  if (!cancelled.ok()) Complain(cancelled);
}

absl::Status EndSlurmJobs(const fleet::ClusterRecord& record) {
  const std::optional<fleet::SlurmPlan> plan = RecordedSlurm(record.state());
  if (!plan.has_value()) return absl::OkStatus();
  const absl::Status cancelled = fleet::Slurm(plan->JobName()).CancelAll();
  if (!cancelled.ok()) {
    return absl::UnavailableError(absl::StrCat(
        "Slurm jobs of this cluster may still be running: ", std::string(cancelled.message()),
        ". To cancel them later: fanmill down, or scancel --name=", plan->JobName()));
  }
  std::error_code ignored;
  std::filesystem::remove_all(plan->JobFolder(), ignored);
  for (const char* name : {fleet::kSlurmPlanFile, fleet::kSlurmStatusFile}) {
    unlink(absl::StrCat(record.state(), "/", name).c_str());
  }
  return absl::OkStatus();
}

std::string SlurmStatus(const std::string& controller) {
  const std::string state = OwnState();
  if (!RecordedSlurm(state).has_value()) return "";
  std::string own = ReadText(absl::StrCat(state, "/", kAddressFile));
  if (!own.empty()) own.pop_back();  // the line break
  if (!controller.empty() && controller != own) return "";
  const std::vector<fleet::RecordedProcess> processes = fleet::RecordedProcesses(state);
  const bool runs = std::ranges::any_of(processes, [](const fleet::RecordedProcess& process) {
    return process.name == fleet::kAllocate && process.Runs();
  });
  if (!runs)
    return "no jobs are requested, because fanmill allocate has ended. To start it: fanmill up";
  const std::string text = ReadText(absl::StrCat(state, "/", fleet::kSlurmStatusFile));
  return text.empty() ? "starting" : text;
}

}  // namespace fanmill::cli
