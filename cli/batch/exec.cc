// fanmill exec: runs one command on a cluster, and behaves like that command. The batch has the
// template {} and one task whose values are the words, so no worker looks for placeholders in them.
// With --nodes, it has such a task for each part.
#include "cli/batch/exec.h"

#include <unistd.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "batch/input/dry_run.h"
#include "batch/options/batch_names.h"
#include "batch/options/batch_options.h"
#include "batch/submit/file_sender.h"
#include "cli/batch/exec_files.h"
#include "cli/batch/execution.h"
#include "cli/batch/fresh_inputs.h"
#include "cli/batch/send_batch.h"
#include "fleet/outlast_outage.h"
#include "lib/client/batch_writer.h"
#include "lib/client/directory_writer.h"
#include "lib/client/own_secrets.h"
#include "lib/command/shell_quote.h"
#include "lib/command/template.h"
#include "lib/command/values.h"
#include "lib/core/gang.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/os/process.h"
#include "lib/software/members.h"
#include "lib/terminal/command.h"
#include "lib/terminal/command_words.h"
#include "lib/terminal/stdout.h"

namespace fanmill::cli {
namespace {

constexpr char kAboutExec[] =
    "Run one command on a cluster, and wait for it.\n\n"
    "COMMAND runs as typed: it has no placeholders, and no stdin without --stdin. It runs in this "
    "directory and "
    "gets the current variables, except HOME, HOSTNAME, DISPLAY, PWD, SSH_*, most XDG_* and "
    "FANMILL_*. With --cpus and --need, the worker sets the variables for threads and GPUs. A "
    "worker's own Slurm job and GPUs replace those of the caller. With --software or --container, "
    "it lacks the variables that select other software, and an image keeps its own values. The "
    "output appears when it has ended, or at once with -u.\n\n"
    "With --nodes, COMMAND starts on several hosts at once, and all parts stop if one fails. Each "
    "part gets the resources and the files, and --return takes those of part 0. The output of part "
    "0 appears at once, and that of the others at the end.\n\n"
    "Ctrl-C, SIGTERM and SIGHUP cancel the task, and wait until it has stopped. Options for "
    "Fanmill come before COMMAND.";

constexpr char kExecFooter[] =
    "  fanmill exec --timeout 1h ./merge results.csv\n"
    "  fanmill exec --detach --after 12 --memory 32G ./merge results.csv\n"
    "  fanmill exec --send data.csv --return model.bin ./fit.py data.csv\n"
    "  fanmill exec --nodes 2 --need gpu=4 torchrun --nproc_per_node 4 train.py\n"
    "  fanmill exec --nodes 3 --cpus 16 --mpi mpirun ./simulate\n"
    "  make -j40 SHELL=fanmill .SHELLFLAGS='exec sh -c'\n"
    "  make -j40 CC='fanmill exec cc'\n"
    "  snakemake -j40 --cluster-sync 'fanmill exec --script'\n\n"
    "Exit codes: 0 success, 1-255 the exit code of COMMAND, 124 --timeout expired, 125 wrong usage "
    "or Fanmill itself failed, 127 COMMAND could not start, 143 cancelled by another command or by "
    "a failed batch of --after, "
    "128+N ended by signal N.";

constexpr size_t kExecNameBytesMax = 80;

// Returns the program without its folder. All colleagues see the name, so it has no arguments. R299
std::string ExecBatchName(const std::vector<std::string>& words) {
  const std::string program = ProgramNameOf(words[0]);
  return Printable(program.substr(program.rfind('/') + 1), kExecNameBytesMax);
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

absl::StatusOr<pb::Spec> ExecSpec(const ExecOptions& options,
                                  const std::vector<std::string>& words) {
  pb::Spec spec = client::NewSpec("exec");
  spec.add_argv("{}");
  spec.set_packed(true);
  spec.set_name(ExecBatchName(words));
  if (options.mpi && options.nodes == 0)
    return absl::InvalidArgumentError("--mpi needs the number of hosts; add --nodes N");
  if (options.nodes != 0) MakeGang(options.nodes, options.mpi, spec);
  if (absl::Status written = options.batch.WriteSettings(spec); !written.ok()) return written;
  if (absl::Status fits = options.batch.sharing.CheckFor(spec); !fits.ok()) return fits;
  if (spec.has_gang() && options.files.sends_stdin) {
    return absl::InvalidArgumentError(
        "--stdin does not work with --nodes; write the input to a file, and use --send FILE");
  }
  if (spec.inherits()) client::AddCallerSecrets(spec);
  if (spec.timeout_percent() != 0) {
    return absl::InvalidArgumentError(
        "--timeout needs a duration here, such as 30s: a single task has no median run time");
  }
  if (spec.cwd().empty()) {
    return absl::InvalidArgumentError(
        "the current directory no longer exists, and the task would run there: choose another one "
        "with --cwd");
  }
  return spec;
}

// Writes the order to the spec, and refuses an input that an earlier batch has yet to update.
absl::Status PrepareExec(const CommandLine& line, const ExecOptions& options,
                         const std::string& payload, pb::Spec& spec) {
  if (!options.batch.sharing.HasOrder()) return absl::OkStatus();
  const pb::Spec before = spec;
  if (absl::Status written = options.batch.files.WriteTo(spec); !written.ok()) return written;
  std::vector<std::string> paths = options.batch.files.sent;
  if (options.files.script) {
    paths.push_back(client::RealPath(".", line.command[0]));
  } else if (spec.has_files() && !ProgramToSend(line.command[0], spec).empty()) {
    paths.push_back(line.command[0]);
  }
  const InputUse use{
      .waits = !options.detach, .sends = !paths.empty(), .sends_stdin = options.files.sends_stdin};
  const auto cluster = ConnectPatiently(line.cluster);
  if (!cluster.ok()) return cluster.status();
  absl::Status found = (*cluster)->ConnectServers();
  if (!found.ok()) return found;
  auto check = PrepareOrder(**cluster, options.batch.sharing, use, spec);
  if (!check.ok()) return check.status();
  absl::Status fresh = spec.has_files() ? absl::OkStatus() : check->CheckTask(spec, payload, 1);
  for (const std::string& path : paths) fresh.Update(check->CheckSent(spec, spec.cwd(), path));
  fresh.Update(check->CheckSoftware(spec));
  if (const std::string notice = check->Notice(spec); fresh.ok() && !notice.empty()) Say(notice);
  spec.clear_files();  // ReadExecFiles writes them.
  if (before.has_files()) *spec.mutable_files() = before.files();
  return fresh;
}

void NoteSbatchLines(const std::string& script) {
  constexpr size_t kHeadBytes = 64 << 10;
  if (!absl::StrContains("\n" + ReadStart(script, kHeadBytes), "\n#SBATCH")) return;
  Say("--script ignores the #SBATCH lines; to obey them, run: fanmill as-slurm sbatch " +
      Printable(ShellQuote(script), PATH_MAX));
}

void DescribeDirectoryOfExec(const ExecOptions& options, const std::string& payload,
                             pb::Spec& spec) {
  if (options.batch.terms.contains("--cwd")) return;
  client::DirectoryWriter directory(spec);  // R289
  directory.AddTask(payload, 1);
  if (options.files.script) directory.AddScript(ReadStart(spec.files().script_path()));
  directory.Close();
}

int Exec(const CommandLine& line, const ExecOptions& options) {
  absl::StatusOr<std::string> payload = ExecPayload(line.command);
  if (!payload.ok()) return ExecFailed(payload.status());
  absl::StatusOr<pb::Spec> spec = ExecSpec(options, line.command);
  if (!spec.ok()) return ExecFailed(spec.status());
  if (options.batch.dry_run) {
    const std::string lines = CheckpointLine(*spec) + ShellQuote(line.command) + "\n";
    return PrintOut(lines) == kExitOk ? kExitOk : kExitExecFailed;
  }
  const absl::Status prepared = PrepareExec(line, options, *payload, *spec);
  if (!prepared.ok()) return ExecFailed(prepared);
  std::vector<std::string> words = line.command;
  absl::StatusOr<ExecFiles> files = ReadExecFiles(options.files, options.batch.files, words, *spec);
  if (!files.ok()) return ExecFailed(files.status());
  if (options.files.script) NoteSbatchLines(line.command[0]);
  if (options.files.sends_stdin) RecordPipedFile(PathOfStdin(), *spec);
  if (options.files.script) payload = ExecPayload(words);
  if (!payload.ok()) return ExecFailed(payload.status());
  DescribeDirectoryOfExec(options, *payload, *spec);
  return RunExec(line, *std::move(spec), *payload, *std::move(files), options);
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
  AddStampedFlag(*exec, options->is_stamped)->Needs(exec->FindOption("--detach"));
  exec->AddFlag(
          "-u,--ungroup", options->is_live,
          "print the output as it arrives, also that of an attempt that is retried or cancelled")
      ->Excludes(exec->FindOption("--detach"));
  exec->AddOption("--nodes", options->nodes,
                  "start the command on N hosts together; each part finds its number in "
                  "FANMILL_NODE, and part 0 at FANMILL_HEAD and FANMILL_PORT")
      ->Range(1, kPartsMax)
      ->ValueName("N");
  exec->AddFlag("--mpi", options->mpi,
                "with --nodes, run the command only as part 0, and let its mpirun start ranks on "
                "all N hosts");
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
  exec->FindOption("--checkpoint")->text =
      "save these files while the command runs, and give them to its next attempt on any host. "
      "PATH is a pattern, as in --return; the files also return";
  exec->FindOption("--dry-run")->text = "print the command, and run nothing";
  exec->FindOption("--timeout")->text = "stop an attempt that takes longer, such as 30s or 10m";
  exec->FindOption("--name")->Default("the command");
  for (const char* name : {"--min-workers", "--start-timeout", "--max-running"}) {
    exec->FindOption(name)->Group(kUnlisted);  // one task needs one worker
  }
  exec->run = [&line, options] { return Exec(line, *options); };
}

}  // namespace fanmill::cli
