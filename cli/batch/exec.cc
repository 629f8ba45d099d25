// fanmill exec: runs one command on a cluster, and behaves like that command. The batch has the
// template {} and one task whose values are the words, so no worker looks for placeholders in them.
#include "cli/batch/exec.h"

#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cli/base/batch_options.h"
#include "cli/base/caller_variables.h"
#include "cli/base/command.h"
#include "cli/base/command_words.h"
#include "cli/base/receipts.h"
#include "cli/base/stdout.h"
#include "cli/batch/exec_files.h"
#include "cli/batch/file_sender.h"
#include "cli/batch/fresh_inputs.h"
#include "cli/batch/send_batch.h"
#include "cli/batch/size_warning.h"
#include "cli/fleet/jobs/jobs_view.h"
#include "cli/fleet/outlast_outage.h"
#include "cli/output/follow.h"
#include "cli/output/output.h"
#include "cli/output/returned_files.h"
#include "lib/client/await.h"
#include "lib/client/batch_end.h"
#include "lib/client/batch_writer.h"
#include "lib/command/shell_quote.h"
#include "lib/command/template.h"
#include "lib/command/values.h"
#include "lib/core/gpu_names.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"

namespace fanmill::cli {
namespace {

constexpr char kAboutExec[] =
    "Run one command on a cluster, and wait for it.\n\n"
    "COMMAND runs as typed: it has no placeholders, and no stdin without --stdin. It runs in this "
    "directory and "
    "gets the current variables, except HOME, HOSTNAME, DISPLAY, TMPDIR, PWD, SSH_*, XDG_* and "
    "FANMILL_*. With --cpus and --need, the worker sets the variables for threads and GPUs. A "
    "worker's own Slurm job and GPUs replace those of the caller. With --software or --container, "
    "it lacks the variables that select other software, and an image keeps its own values. The "
    "output appears when it has ended.\n\n"
    "Ctrl-C, SIGTERM and SIGHUP cancel the task, and wait until it has stopped. Options for "
    "Fanmill come before COMMAND.";

constexpr char kExecFooter[] =
    "  fanmill exec --timeout 1h ./merge results.csv\n"
    "  fanmill exec --detach --after 12 --memory 32G ./merge results.csv\n"
    "  fanmill exec --send data.csv --return model.bin ./fit.py data.csv\n"
    "  make -j40 SHELL=fanmill .SHELLFLAGS='exec sh -c'\n"
    "  make -j40 CC='fanmill exec cc'\n"
    "  snakemake -j40 --cluster-sync 'fanmill exec --script'\n\n"
    "Exit codes: 0 success, 1-255 the exit code of COMMAND, 124 --timeout expired, 125 wrong usage "
    "or Fanmill itself failed, 127 COMMAND could not start, 143 cancelled by another command or by "
    "a failed batch of --after, "
    "128+N ended by signal N.";

constexpr int kExitExecTimedOut = 124;
constexpr int kExitExecNotStarted = 127;
constexpr int kExitExecCancelled = kExitSignalBase + SIGTERM;

constexpr size_t kExecNameBytesMax = 80;
constexpr size_t kExecReasonBytesMax = 1000;
// The owner and the time of the submit are added to the spec later.
constexpr size_t kExecSpecBytesMax = kSpecBytesMax - 1024;
constexpr Duration kExecFirstWait = Millis(50);
constexpr Duration kExecWaitSlice = Millis(400);
constexpr Duration kExecQuietWait = Seconds(2);  // A shorter wait in the queue needs no line.

struct ExecOptions {
  BatchOptions batch;
  ExecFileOptions files;
  bool clean_env = false;
  bool detach = false;
};

// Returns the script of a shell, or else the command without the folder of its program.
std::string ExecBatchName(std::vector<std::string> words) {
  if (const std::optional<size_t> script = ScriptAt(words))
    words = {words[*script]};
  else
    words[0].erase(0, words[0].rfind('/') + 1);
  return Printable(absl::StrJoin(words, " "), kExecNameBytesMax);
}

absl::StatusOr<std::string> ExecPayload(const std::vector<std::string>& words) {
  if (words.empty()) {
    return absl::InvalidArgumentError("COMMAND is missing; see fanmill exec --help");
  }
  if (words[0].empty()) {
    return absl::InvalidArgumentError(
        "COMMAND starts with an empty word; is a shell variable unset?");
  }
  std::string payload;
  for (const std::string& word : words) PackValue(word, payload);
  if (words.size() <= kValuesPerTaskMax && payload.size() <= kTaskPayloadBytesMax) return payload;
  return absl::InvalidArgumentError(
      absl::StrCat("COMMAND has ", words.size(), " words and ", payload.size(),
                   " bytes; the limits are ", kValuesPerTaskMax, " words and ",
                   kTaskPayloadBytesMax, " bytes. Put the arguments into a file"));
}

absl::Status RefuseLargeVariables(const pb::Spec& spec) {
  const size_t bytes = spec.ByteSizeLong();
  if (bytes <= kExecSpecBytesMax || spec.env().empty()) return absl::OkStatus();
  const std::string& largest = *std::ranges::max_element(spec.env(), {}, &std::string::size);
  return absl::InvalidArgumentError(absl::StrCat(
      "the variables have ", bytes, " bytes; the limit is ", kExecSpecBytesMax, ". Unset ",
      Printable(largest.substr(0, largest.find('=')), kTypedBytesShown), " (", largest.size(),
      " bytes), or use --clean-env and name the needed variables with --env"));
}

// The variables of --env come last, so that they win.
void AddCallerVariables(pb::Spec& spec) {
  const auto typed = std::exchange(*spec.mutable_env(), {});
  std::vector<std::string> all;
  for (char** entry = environ; *entry != nullptr; ++entry) all.emplace_back(*entry);
  for (const std::string& entry : all) {
    std::optional<std::string> sent = VariableForTask(entry);
    if (sent.has_value()) sent = VariableWithSoftware(*sent, spec.software(), all);
    if (!sent.has_value() || IsSetByWorker(*sent, spec.needs())) continue;
    spec.add_env(*sent);
    if (IsWeakVariable(*sent) && std::ranges::count(typed, *sent) == 0) spec.add_weak_env(*sent);
    const std::string name = sent->substr(0, sent->find('='));
    const auto has_name = [&name](const std::string& own) { return own.starts_with(name + "="); };
    if (spec.has_software() && !IsGpuVariable(*sent) && std::ranges::none_of(typed, has_name))
      spec.add_weak_env(name);  // R200
  }
  spec.mutable_env()->MergeFrom(typed);
}

absl::StatusOr<pb::Spec> ExecSpec(const ExecOptions& options,
                                  const std::vector<std::string>& words) {
  pb::Spec spec = client::NewSpec("exec");
  spec.add_argv("{}");
  spec.set_packed(true);
  spec.set_name(ExecBatchName(words));
  if (absl::Status written = options.batch.WriteSettings(spec); !written.ok()) return written;
  if (!options.clean_env) AddCallerVariables(spec);
  if (spec.timeout_percent() != 0) {
    return absl::InvalidArgumentError(
        "--timeout needs a duration here, such as 30s: a single task has no median run time");
  }
  if (spec.cwd().empty()) {
    return absl::InvalidArgumentError(
        "the current directory no longer exists, and the task would run there: choose another one "
        "with --cwd");
  }
  if (absl::Status fits = RefuseLargeVariables(spec); !fits.ok()) return fits;
  return spec;
}

// Returns the exit code for a failure of Fanmill or for a signal, after any message.
int ExecFailed(const absl::Status& why) {
  if (absl::IsAborted(why)) return kExitSignalBase + SIGPIPE;  // as silently as a local command
  const int code = Complain(why);
  return code > kExitSignalBase ? code : kExitExecFailed;
}

// Returns the exit code for the end of the task, and explains an end that is not the command's own.
int ExecCodeOf(const client::Result& result) {
  const std::string why =
      Printable(result.err.substr(0, result.err.find_last_not_of('\n') + 1), kExecReasonBytesMax);
  switch (result.status) {
    case pb::OK:
      return kExitOk;
    case pb::FAILED:
      return result.code;
    case pb::SIGNALLED:
      return kExitSignalBase + result.code;
    case pb::TIMED_OUT:
      Say("the command was stopped, because it ran longer than --timeout");
      return kExitExecTimedOut;
    case pb::NOT_STARTED:
      Say(why);
      return kExitExecNotStarted;
    case pb::CANCELLED:
      Say(why.empty() ? "the command was cancelled" : "the command was cancelled: " + why);
      return kExitExecCancelled;
    default:
      Say("the command was lost: " + why);
      return kExitExecFailed;
  }
}

// One command, from the submit until it has ended or has stopped.
class Execution {
 public:
  Execution(ClusterOptions options, pb::Spec spec)
      : options_(std::move(options)), spec_(std::move(spec)), notices_(options_.controller) {}

  // Returns the exit code.
  int Run(const std::string& payload, const ExecOptions& wanted, ExecFiles files) {
    const bool detach = wanted.detach;
    absl::Status sent =
        detach ? absl::OkStatus() : returned_.WriteTo(wanted.files.return_to, spec_);
    if (sent.ok()) sent = Submit(payload, std::move(files));
    if (sent.ok() && detach) sent = PrintNumber();
    const absl::StatusOr<int> code = !sent.ok() ? sent : detach ? absl::StatusOr<int>(0) : Wait();
    if (code.ok()) return *code;
    const int failed = ExecFailed(code.status());
    if (batch_ != 0 && !result_.has_value()) Stop();
    return failed;
  }

  // Returns true if the host has lacked the command's directory or program.
  bool lacked_files() const { return result_.has_value() && LacksFiles(spec_, *result_); }
  const pb::Spec& spec() const { return spec_; }

 private:
  absl::Status Submit(const std::string& payload, ExecFiles files) {
    auto cluster =
        Connect(options_, OnSignal::kGoOn, [this] { return may_stop_ && SignalSeen() != 0; });
    if (!cluster.ok()) return cluster.status();
    cluster_ = *std::move(cluster);
    absl::Status found = OutlastOutage(*cluster_, [this] { return cluster_->ConnectServers(); });
    if (!found.ok()) return found;
    // Without the reply to this request, the batch would stay open and could not be cancelled.
    may_stop_ = false;
    const auto writer = client::BatchWriter::Open(*cluster_, spec_);
    may_stop_ = true;
    if (!writer.ok()) return writer.status();
    batch_ = (*writer)->batch();
    WarnOfLargestSize(*cluster_, spec_);
    (*writer)->OnFull([this](const std::string& why) { SayWaiting(batch_, why); });
    FileSender sender(**writer, spec_);
    absl::Status added = sender.SendSoftware(std::move(files.software));
    if (added.ok() && spec_.has_files()) added = sender.SendCommon(files.common);
    if (added.ok()) added = sender.Add({.payload = payload, .block = std::move(files.block)});
    if (added.ok()) added = sender.Flush();
    if (added.ok()) added = (*writer)->Seal();
    // The ventilator refuses only if the batch has ended, and its results then show how.
    return absl::IsFailedPrecondition(added) ? absl::OkStatus() : added;
  }

  // The caller may use the number at once, so the controller has to know it first.
  absl::Status PrintNumber() {
    absl::Status printed = OutlastOutage(
        *cluster_, [this] { return client::AwaitKnown(*cluster_, batch_); }, true);
    if (!printed.ok()) return printed;
    PrintObstacle(*cluster_, batch_, spec_);
    printed = WriteStdout(absl::StrCat(batch_, "\n"));
    return printed.ok() ? FlushStdout() : printed;
  }

  // Prints the output, and returns the exit code when the batch has ended. No second copy of the
  // task runs then (R148), and the sink may delete the output when it needs space (R68).
  absl::StatusOr<int> Wait() {
    const auto output = Output::Open({});
    if (!output.ok()) return output.status();
    const auto followed = FollowResults(*cluster_, batch_, **output, WatchOfTask());
    if (!followed.ok()) return followed.status();
    if (followed->reader_gone) return NobodyReads();
    if (!followed->ended) return absl::CancelledError("interrupted");
    if (followed->failures.lacked_access()) {
      const std::string advice =
          followed->failures.AdviceAboutUser(cluster_->Status(batch_).value_or(pb::CommandReply()));
      if (!advice.empty()) Say(advice);
    }
    if (followed->failures.lacked_module() && !spec_.has_software()) Say(kModuleAdvice);
    if (result_.has_value() && followed->missing == 0) {
      return returned_.ExitCode(kExitOk) == kExitOk ? ExecCodeOf(*result_) : kExitExecFailed;
    }
    if (result_.has_value() || !followed->end.cancelled) {
      return ExecFailed(absl::DataLossError(client::ExplainEnd(batch_, {.ok = 1}, 1, {}).text +
                                            "; run the command again"));
    }
    client::BatchStatus status;
    if (spec_.has_order()) status = cluster_->StatusOf(batch_).value_or(status);
    Say("the command " +
        client::CancelText(status.progress, absl::StrCat(" (batch ", batch_, ")")));
    Stop();
    return kExitExecCancelled;
  }

  Watch WatchOfTask() {
    Watch watch{
        .is_new = true, .files = &returned_, .first_wait = kExecFirstWait, .wait = kExecWaitSlice};
    watch.on_result = [this](const client::Result& result) {
      if (!result.part) result_ = result;
    };
    watch.on_pause = [this, quiet_until = Now() + kExecQuietWait](const std::string& why,
                                                                  pb::WaitKind kind) mutable {
      const bool is_queued = kind == pb::WAIT_TURN || kind == pb::WAIT_EARLIER_BATCH;
      if (!is_queued || Now() < quiet_until) return;
      quiet_until = kNever;
      SayWaiting(batch_, why);
    };
    watch.reword = std::bind_front(WaitingInFleet, options_.controller);
    watch.on_outage = [](uint32_t batch, const char* server, bool silent) {
      SayAbout(batch, client::OutageText(server, silent));
    };
    watch.on_idle = std::bind_front(&Execution::OnLongWait, this);
    return watch;
  }

  // A short command ends without the further connection that reports a shutdown. If both the
  // controller and the sink are silent before it exists, the cluster is gone.
  absl::Status OnLongWait(bool sink_replies) {
    notices_.Update();
    if (!sink_replies) cluster_->SetPatience(client::Options().patience);
    const absl::Status listens = cluster_->Listen();
    if (cluster_->ShutdownHeard() && IsWaiting()) {  // It would run at the cluster's next start.
      return absl::UnavailableError("the cluster is shutting down, so the command will not run");
    }
    return absl::IsUnavailable(listens) && sink_replies ? absl::OkStatus() : listens;
  }

  bool IsWaiting() {
    const absl::StatusOr<client::BatchStatus> status = cluster_->StatusOf(batch_);
    return status.ok() && status->progress.outstanding() + client::EndedOf(status->progress) == 0;
  }

  // Cancels the batch, and waits until every worker has confirmed. A quick stop prints nothing.
  void Stop() {
    may_stop_ = false;
    cluster_->SetPatience(client::Options().patience);
    const absl::Status accepted = client::CancelNew(*cluster_, batch_);
    if (SignalSeen() == SIGINT) std::signal(SIGINT, SIG_DFL);  // a second Ctrl-C ends the wait
    const auto explain = [](const std::string&) {
      Say("waiting for the command to stop; it is killed when its --grace is over");
    };
    const Duration grace = Micros(static_cast<int64_t>(spec_.grace_us()));
    const absl::StatusOr<pb::CommandReply> reply =
        accepted.ok() ? client::CancelAndAwait(*cluster_, batch_, explain, grace) : accepted;
    if (absl::IsFailedPrecondition(reply.status())) return;  // the task has ended by itself
    if (reply.ok() && reply->done()) {
      Receipts().ShowMissing(reply->members(), absl::StrCat("batch ", batch_));
    } else if (cluster_->ShutdownHeard()) {
      Say("the command may not have been cancelled, and then runs when the cluster starts again");
    } else {
      Say(absl::StrCat("the command may still be running; to stop it: fanmill cancel ", batch_));
    }
  }

  const ClusterOptions options_;
  pb::Spec spec_;
  std::unique_ptr<client::Cluster> cluster_;
  uint32_t batch_ = 0;    // 0: not opened yet
  bool may_stop_ = true;  // a signal interrupts the calls that wait for the cluster
  std::optional<client::Result> result_;
  ReturnedFiles returned_;
  JobNotices notices_;
};

// Writes the order to the spec, and refuses an input that an earlier batch has yet to update.
absl::Status PrepareExec(const CommandLine& line, const ExecOptions& options,
                         const std::string& payload, pb::Spec& spec) {
  if (!options.batch.sharing.HasOrder()) return absl::OkStatus();
  if (absl::Status written = options.batch.files.WriteTo(spec); !written.ok()) return written;
  std::vector<std::string> paths = options.batch.files.sent;
  if (options.files.script) {
    paths.push_back(client::RealPath(".", line.command[0]));
  } else if (spec.has_files() && !ProgramToSend(line.command[0], spec).empty()) {
    paths.push_back(line.command[0]);
  }
  const InputUse use{
      .waits = !options.detach, .sends = !paths.empty(), .sends_stdin = options.files.sends_stdin};
  const auto cluster = Connect(line.cluster);
  if (!cluster.ok()) return cluster.status();
  absl::Status found = OutlastOutage(**cluster, [&] { return (*cluster)->ConnectServers(); });
  if (!found.ok()) return found;
  auto check = PrepareOrder(**cluster, options.batch.sharing, use, spec);
  if (!check.ok()) return check.status();
  absl::Status fresh = spec.has_files() ? absl::OkStatus() : check->CheckTask(spec, payload, 1);
  for (const std::string& path : paths) fresh.Update(check->CheckSent(spec, spec.cwd(), path));
  fresh.Update(check->CheckSoftware(spec));
  if (const std::string notice = check->Notice(spec); fresh.ok() && !notice.empty()) Say(notice);
  spec.clear_files();  // ReadExecFiles writes them.
  return fresh;
}

int Exec(const CommandLine& line, const ExecOptions& options) {
  absl::StatusOr<std::string> payload = ExecPayload(line.command);
  if (!payload.ok()) return ExecFailed(payload.status());
  absl::StatusOr<pb::Spec> spec = ExecSpec(options, line.command);
  if (!spec.ok()) return ExecFailed(spec.status());
  if (options.batch.dry_run) {
    return PrintOut(ShellQuote(line.command) + "\n") == kExitOk ? kExitOk : kExitExecFailed;
  }
  const absl::Status prepared = PrepareExec(line, options, *payload, *spec);
  if (!prepared.ok()) return ExecFailed(prepared);
  std::vector<std::string> words = line.command;
  absl::StatusOr<ExecFiles> files = ReadExecFiles(options.files, options.batch.files, words, *spec);
  if (!files.ok()) return ExecFailed(files.status());
  if (options.files.sends_stdin) RecordPipedFile(PathOfStdin(), *spec);
  if (options.files.script) payload = ExecPayload(words);
  if (!payload.ok()) return ExecFailed(payload.status());
  WatchSignals();
  // The process ends next, so it does not wait for the threads of its sockets.
  static auto* const execution = new Execution(line.cluster, *std::move(spec));
  const int code = execution->Run(*payload, options, *std::move(files));
  if (execution->lacked_files()) SayHowToCopy(OptionsForExecFiles(line.command, execution->spec()));
  return code;
}

}  // namespace

void AddExec(CommandSpec& app, CommandLine& line) {
  auto options = std::make_shared<ExecOptions>();
  CommandSpec* exec = app.AddSubcommand(kExecName, kAboutExec);
  exec->footer = kExecFooter;
  exec->AddOption(kCommandName, options->batch.command, "the program to run, and its arguments")
      ->Usage("[--] COMMAND [ARGS...]");
  exec->option_group = kExecutionOptions;
  exec->AddFlag("--detach", options->detach,
                "print the number of the batch, and do not wait for the command");
  exec->AddFlag("--clean-env", options->clean_env,
                "send only the variables of --env; every owner of the cluster's key can read the "
                "variables that are sent");
  options->batch.AddSettingsTo(*exec);
  options->batch.AddClusterOptionsTo(*exec);
  options->batch.files.AddTo(*exec);
  options->files.AddTo(*exec);
  exec->FindOption("--return-to")->Excludes(exec->FindOption("--detach"));
  exec->FindOption("--send")->text =
      "copy a file or folder to the command. With --send, --return or --scratch, a program such as "
      "./run.sh is copied too";
  exec->FindOption("--return")->text =
      "copy files back after the command has succeeded. PATTERN may have *, ?, [] and **. A "
      "folder, "
      "such as '.', stands for its new and changed files";
  exec->FindOption("--dry-run")->text = "print the command, and run nothing";
  exec->FindOption("--timeout")->text = "stop an attempt that takes longer, such as 30s or 10m";
  exec->FindOption("--name")->Default("the command");
  for (const char* name : {"--min-workers", "--start-timeout", "--max-running"}) {
    exec->FindOption(name)->Group(kUnlisted);  // one task needs one worker
  }
  exec->run = [&line, options] { return Exec(line, *options); };
}

}  // namespace fanmill::cli
