#include "fleet/jobs/job_options.h"

#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <system_error>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "fleet/jobs/slurm_options.h"
#include "fleet/record/record_file.h"
#include "lib/command/shell_quote.h"
#include "lib/core/printable.h"
#include "lib/daemon/flags.h"
#include "lib/os/subprocess.h"
#include "lib/terminal/command.h"
#include "lib/terminal/command_words.h"

namespace fanmill::cli {
namespace {

constexpr uint32_t kJobWorkersMax = 5000;
constexpr Duration kJobTimeMin = Seconds(300);
constexpr uintmax_t kScriptBytesMax = 16 << 20;

absl::Status Refused(const std::string& why) { return absl::InvalidArgumentError(why); }

std::string IsJobTime(const std::string& typed) {
  if (fleet::ParseSlurmTime(typed) >= Seconds(1)) return "";
  return absl::StrCat("'", Printable(typed, kTypedBytesShown),
                      "' is not a duration of at least 1s; write one such as 30m, 4h, 2d, 04:00:00 "
                      "or 1-12");
}

// REQUIRES: `typed` is empty, or IsJobTime accepts it.
Duration ReadJobTime(const char* option, const std::string& typed) {
  if (!typed.empty() && typed.find_first_not_of("0123456789") == std::string::npos) {
    Say(absl::StrCat(option, " ", typed,
                     " means seconds here, unlike in Slurm; for minutes, write ", typed, "m"));
  }
  return fleet::ParseSlurmTime(typed).value_or(Duration{0});
}

absl::StatusOr<std::string> SharedFolderOf(const std::string& title, const std::string& typed) {
  const char* const home = std::getenv("HOME");
  if (typed.empty() && home == nullptr) {
    return Refused("HOME is not set; name a directory that " + title +
                   "'s nodes share with --shared DIR");
  }
  std::error_code error;
  std::string folder = std::filesystem::absolute(
      typed.empty() ? absl::StrCat(home, "/.cache/fanmill") : typed, error);
  if (error) return Refused("the current directory no longer exists; give --shared a full path");
  // After a backslash, Slurm would not put the job's id into the name of its log.
  if (folder.find_first_of("\\\n") == std::string::npos) return folder;
  return Refused(absl::StrCat(title, " cannot write logs to ", Printable(folder, kTypedBytesShown),
                              "; name a directory without a backslash or a line break in its path "
                              "with --shared DIR"));
}

absl::Status ReadScheduler(const std::string& typed, fleet::JobPlan& plan) {
  plan.kind.name = typed;
  if (plan.kind.Script() != nullptr) return absl::OkStatus();
  if (typed.find('/') == std::string::npos) {
    return Refused(absl::StrCat("unknown scheduler '", Printable(typed, kTypedBytesShown),
                                "'; choose ", absl::StrJoin(fleet::ShippedSchedulers(), ", "),
                                ", or the path of a script, such as ./site"));
  }
  std::error_code ignored;
  const std::filesystem::path path(typed);
  plan.script_file = plan.kind.name =
      std::filesystem::weakly_canonical(path.parent_path(), ignored) / path.filename();
  if (absl::Status usable = CheckScriptFile(typed); !usable.ok()) return usable;
  plan.kind.is_slurm_copy =
      fleet::RecordText(typed).find("\n# fanmill: slurm\n") != std::string::npos;
  return absl::OkStatus();
}

// The jobs must not depend on the shell that runs a later command.
absl::Status ReadSettings(fleet::JobPlan& plan) {
  if (plan.kind.IsSlurm()) {
    const absl::StatusOr<fleet::SlurmVariables> variables =
        fleet::SlurmVariablesOf(ProcessVariables());
    if (!variables.ok()) return variables.status();
    for (const std::string& notice : variables->ignored) Say(notice);
    plan.variables = variables->settings;
    return fleet::CheckSbatchOptions(plan.options);
  }
  for (const std::string name : {"HOME", "PATH", "KUBECONFIG"}) {
    const char* const value = std::getenv(name.c_str());
    if (value != nullptr || name == "KUBECONFIG")
      plan.variables.push_back(name + "=" + (value == nullptr ? "" : value));
  }
  if (absl::StrJoin(plan.options, "").find('\n') == std::string::npos) return absl::OkStatus();
  return Refused("an option behind -- cannot contain a line break");
}

}  // namespace

void JobOptions::AddTo(CommandSpec& app) {
  command = &app;
  app.AddOption("--scheduler", scheduler,
                "run workers as jobs, which are submitted while tasks wait. NAME is " +
                    absl::StrJoin(fleet::ShippedSchedulers(), ", ") +
                    ", or the path of your own script. Options behind -- go to the scheduler")
      ->Check(NotEmpty)
      ->ValueName("NAME");
  app.AddFlag("--slurm", slurm, "the same as --scheduler slurm. Options behind -- go to sbatch");
  Option* const print = app.Add("--print-scheduler", Option::Takes::kOneValue,
                                "print the script for this scheduler, as a start for your own");
  OneOf(print, fleet::ShippedSchedulers())->reply = [](const CommandSpec&,
                                                       const std::string& name) {
    return std::string(fleet::SchedulerKind{name}.Script());
  };
  app.AddOption("--time", job_time,
                "time limit of each job, such as 4h, 04:00:00 or 1-12; at least 5m, and "
                "required with each scheduler except kubernetes")
      ->Check(IsJobTime)
      ->ValueName("DURATION");
  app.AddOption("--max-workers", workers_max, "run at most N workers as jobs")
      ->Range(1, kJobWorkersMax)
      ->ShowDefault()
      ->ValueName("N");
  app.AddOption("--idle-timeout", idle_time, "a job ends after this time without a task")
      ->Check(IsJobTime)
      ->ValueName("DURATION")
      ->ShowDefault();
  app.AddOption("--shared", shared,
                "directory for the jobs' worker program, key and logs. The nodes must share it, "
                "except with kubernetes and htcondor")
      ->Check(NotEmpty)
      ->Default("~/.cache/fanmill")
      ->ValueName("DIR");
  // HOST takes all other words; these are taken out before.
  app.Add(kPassedOn, Option::Takes::kOneValue, "options for the scheduler, such as those of sbatch")
      ->Usage("[-- JOB_OPTION...]");
}

absl::StatusOr<std::optional<fleet::JobPlan>> JobOptions::Read(
    uint32_t slots, const fleet::WorkerSettings& worker) const {
  if (!slurm && scheduler.empty()) {
    for (const std::string name : {"--time", "--max-workers", "--idle-timeout", "--shared"}) {
      if (command->FindOption(name)->is_given)
        return Refused(name + " requires --slurm or --scheduler");
    }
    if (passed_on.empty()) return std::nullopt;
    return Refused(
        "the words behind -- are options for sbatch or another scheduler, and need --slurm or "
        "--scheduler");
  }
  fleet::JobPlan plan;
  if (absl::Status known = ReadScheduler(scheduler.empty() ? "slurm" : scheduler, plan);
      !known.ok())
    return known;
  if (slurm && !plan.kind.IsSlurm())
    return Refused("a cluster has one scheduler; drop either --slurm or --scheduler");
  plan.options = passed_on;
  if (absl::Status usable = ReadSettings(plan); !usable.ok()) return usable;
  plan.job_time = ReadJobTime("--time", job_time);
  // Another script states in its check whether it needs a time.
  if (plan.job_time < kJobTimeMin && (plan.kind.IsSlurm() || !job_time.empty()))
    return TimeNeededBy(plan.kind);
  const absl::StatusOr<std::string> folder = SharedFolderOf(plan.kind.Title(), shared);
  if (!folder.ok()) return folder.status();
  std::error_code deleted;
  plan.shared = *folder;
  plan.idle_time = ReadJobTime("--idle-timeout", idle_time);
  plan.workers_max = workers_max;
  plan.slots = slots;
  plan.directory = std::filesystem::current_path(deleted);
  plan.worker = worker;
  return plan;
}

absl::Status TimeNeededBy(const fleet::SchedulerKind& kind) {
  return Refused(ShellQuote(kind.Flag()) +
                 " needs the time limit of a job, at least 5m; for example: --time 4h");
}

absl::Status CheckScriptFile(const std::string& path) {
  const auto refuse = [&path](const std::string& why) {
    return Refused(absl::StrCat("cannot use the scheduler script ", path, ": ", why));
  };
  std::error_code error;
  const uintmax_t bytes = std::filesystem::file_size(path, error);
  if (error || bytes == 0 || bytes > kScriptBytesMax) {
    return refuse((error        ? error.message()
                   : bytes == 0 ? "it is empty"
                                : "it is larger than 16 MiB") +
                  "; to get a script: fanmill up --print-scheduler NAME");
  }
  if (access(path.c_str(), R_OK | X_OK) != 0)
    return refuse("it is not executable; run chmod +rx on it");
  // A byte order mark is not ASCII.
  const std::string first = fleet::FirstRecordLine(path);
  if (!absl::ascii_isascii(first[0]) ||
      (first.starts_with('#') && first.find('\r') != std::string::npos)) {
    return refuse("it has a byte order mark or Windows line ends; save it as UTF-8 without them");
  }
  return absl::OkStatus();
}

}  // namespace fanmill::cli
