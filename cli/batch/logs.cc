// fanmill logs: decides whether the name means a task, or a log of the cluster's own processes.
#include "cli/fleet/logs.h"

#include <memory>
#include <string>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "batch/options/batch_names.h"
#include "cli/batch/chosen_tasks.h"
#include "cli/batch/task_log.h"
#include "fleet/hosts/fleet_hosts.h"
#include "lib/client/value_reader.h"
#include "lib/flags/checks.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

struct LogsOptions {
  ClusterLog log;
  LogChoice choice;
};

// Returns true for 12.17, last.17 and last, but not for 10.0.0.5, node1.lan or the job 4711.
bool LooksLikeTask(std::string_view name) {
  if (IsStampedName(std::string(name))) return true;
  const size_t dot = name.find('.');
  if (dot == std::string_view::npos) return name == "last";
  const std::string_view batch = name.substr(0, dot);
  return (batch == "last" || (dot > 0 && name.find_first_not_of("0123456789") == dot)) &&
         name.find_first_not_of("0123456789,-", dot + 1) == std::string_view::npos;
}

absl::StatusOr<ChosenTasks> ChooseLoggedTask(client::Cluster& cluster, const std::string& name) {
  absl::StatusOr<NamedBatch> named = FindBatch(cluster, name);
  if (!named.ok()) return named.status();
  if (named->numbers.has_value()) return ChooseTasks(cluster, *named);
  const absl::StatusOr<client::BatchStatus> status = StatusWithSize(cluster, named->batch);
  if (!status.ok()) return status.status();
  if (status->progress.tasks() > 1 || !status->progress.sealed()) {
    return absl::InvalidArgumentError(absl::StrCat(
        "batch ", named->batch, status->progress.tasks() > 1 ? " has" : " may have",
        " several tasks; name one as BATCH.TASK. To list the running ones: fanmill ps ",
        named->batch));
  }
  const absl::StatusOr<TaskNumbers> numbers = ReadTaskNumbers(cluster, status->progress);
  if (!numbers.ok()) return numbers.status();
  named->numbers.emplace().Add(numbers->NumberOf(0));
  return ChooseTasks(cluster, *named);
}

absl::Status CheckTaskWords(const CommandLine& line, const std::string& name) {
  for (const char* option : {"--state", "--ssh"}) {
    if (!line.Names(option)) continue;
    return absl::InvalidArgumentError(absl::StrCat(
        option,
        " does not apply to a task; to choose a cluster, use --controller or FANMILL_STATE"));
  }
  const absl::StatusOr<BatchName> parsed = ParseBatchName(name, {.tasks = true});
  if (!parsed.ok() || !parsed->numbers.has_value() || parsed->numbers->size() == 1) {
    return parsed.status();
  }
  return absl::InvalidArgumentError(
      "logs prints one task; for several: fanmill results BATCH.TASKS");
}

int Logs(const CommandLine& line, const LogsOptions& options) {
  const std::string& name = options.log.name;
  const LogChoice& choice = options.choice;
  const std::string option = choice.follow         ? "-f"
                             : choice.all          ? "--all"
                             : choice.attempt != 0 ? "--attempt N"
                                                   : "";
  const bool is_name = ParseBatchName(name, {.tasks = true}).ok();
  // A plain number is a batch, unless a job has that id.
  const bool may_be_job = option.empty() && !LooksLikeTask(name);
  const bool may_be_batch = is_name && !line.Names("--state") && !line.Names("--ssh");
  if (option.empty() &&
      (line.Names("--host") || (may_be_job && !may_be_batch) || IsKnown(options.log))) {
    return PrintClusterLog(options.log);
  }
  if (!is_name && !LooksLikeTask(name)) {
    return Complain(absl::InvalidArgumentError(
        absl::StrCat(option, choice.follow ? " follows" : " prints",
                     " only the output of a task: fanmill logs ", option, " 12.17")));
  }
  if (absl::Status fits = CheckTaskWords(line, name); !fits.ok()) return Complain(fits);
  WatchSignals();
  auto cluster = Connect(line.cluster);
  const absl::StatusOr<ChosenTasks> task =
      cluster.ok() ? ChooseLoggedTask(**cluster, name) : cluster.status();
  if (task.ok()) {
    const absl::Status readable = client::CheckReadable(**cluster, task->status.progress);
    return readable.ok() ? PrintTaskLog(**cluster, *task, choice) : Complain(readable);
  }
  const bool is_no_batch = absl::IsNotFound(task.status()) || absl::IsUnavailable(task.status());
  return may_be_job && is_no_batch ? PrintClusterLog(options.log) : Complain(task.status());
}

}  // namespace

void AddLogs(CommandSpec& app, CommandLine& line) {
  auto options = std::make_shared<LogsOptions>();
  CommandSpec* logs = app.AddSubcommand(
      "logs",
      "Print the output of a task, or the log of a host, job or process.\n\n"
      "For BATCH.TASK, the command prints what the task has written so far: its stdout to stdout, "
      "and its stderr to stderr. For a task that was stopped or lost, it prints the saved output "
      "of the last attempt. BATCH is enough for a batch of one task.\n\n"
      "For a host, it reads the last MiB of the log over ssh. The logs of a cluster that fanmill "
      "up started are still there after fanmill down. Without a name, it lists these logs.");
  logs->option_group = kGeneralOptions;
  Option* const name = logs->AddOption("NAME", options->log.name,
                                       "a task such as 12.17 or last.1, a host, the id of a "
                                       "job, or a process such as controller or worker-1")
                           ->Check(NotEmpty)
                           ->ValueName("");
  Option* const host =
      logs->AddOption("--host", options->log.name,
                      "print the log of this host, also if its name looks like a task")
          ->Check(NotEmpty)
          ->Excludes(name)
          ->ValueName("NAME");
  Option* const follow =
      logs->AddFlag("-f,--follow", options->choice.follow,
                    "wait for the task to start, and print its output until it ends")
          ->Excludes(host);
  Option* const all =
      logs->AddFlag("--all", options->choice.all,
                    "print each attempt of the task under a heading, also those in retries")
          ->Excludes(host)
          ->Excludes(follow);
  logs->AddOption("--attempt", options->choice.attempt, "print this attempt of the task")
      ->Range(1, UINT32_MAX)
      ->ValueName("N")
      ->Default("the last one")
      ->Excludes(host)
      ->Excludes(follow)
      ->Excludes(all);
  logs->AddOption("--ssh", options->log.ssh, "ssh command")
      ->Check(NotEmpty)
      ->Default("that of fanmill up")
      ->ValueName("COMMAND");
  AddStateOption(*logs, options->log.state);
  logs->footer =
      "  fanmill logs -f 12.17                  # task 17 of batch 12\n"
      "  fanmill logs --all 12.17               # with its earlier attempts\n"
      "  fanmill logs --host node3\n"
      "  fanmill logs 4711_2                    # a Slurm job\n\n"
      "Exit codes: 0 success, 1 the task has failed, 2 wrong usage or no such task or log, 3 the "
      "batch was cancelled before the task ended, 5 the output or log cannot be read, 128+N ended "
      "by signal N.";
  logs->run = [&line, options] { return Logs(line, *options); };
}

}  // namespace fanmill::cli
