#include "slurm/as_slurm.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <map>

#include "absl/strings/str_cat.h"
#include "fleet/jobs/search_path.h"
#include "lib/core/printable.h"
#include "lib/os/file.h"
#include "lib/os/process.h"
#include "lib/os/subprocess.h"
#include "lib/os/variables_file.h"
#include "lib/terminal/command_words.h"
#include "lib/terminal/exit_code.h"
#include "lib/terminal/stdout.h"
#include "slurm/base/calling_job.h"
#include "slurm/base/links.h"
#include "slurm/base/notice_detour.h"
#include "slurm/outside_job.h"
#include "slurm/query/commands.h"
#include "slurm/sbatch/sbatch.h"

namespace fanmill::slurm {
namespace {

constexpr char kAboutAsSlurm[] =
    "Run Slurm scripts and engines on a cluster.\n\n"
    "COMMAND finds Fanmill's sbatch, srun, squeue, sacct, scancel, sinfo, scontrol, sacctmgr and "
    "sshare "
    "first in its PATH. "
    "Each job runs on one host, which must see the job's folder. Each of these commands lists its "
    "options with --help.";

constexpr char kAsSlurmFooter[] =
    "  fanmill as-slurm sbatch job.sh\n"
    "  fanmill as-slurm squeue --me\n"
    "  fanmill as-slurm snakemake --slurm -j40\n"
    "  fanmill as-slurm bash\n\n"
    "Exit codes: 0 success, 1-255 the exit code of COMMAND, 2 wrong usage, 5 Fanmill itself "
    "failed, 127 COMMAND could not start.";

constexpr int kExitOfSlurmError = 1;
constexpr int kExitNotStarted = 127;
constexpr size_t kErrorBytesMax = 2000;

// Engines read both streams from one pipe, and would take a word of a notice for the job's id.
bool AreStreamsMerged() {
  struct stat out = {};
  struct stat err = {};
  return fstat(STDOUT_FILENO, &out) == 0 && fstat(STDERR_FILENO, &err) == 0 &&
         (S_ISFIFO(out.st_mode) || S_ISSOCK(out.st_mode)) && out.st_ino == err.st_ino;
}

// Returns only if the program cannot start.
absl::Status Execute(const Words& words) {
  execvp(words[0].c_str(), Pointers(words).data());
  return absl::NotFoundError(absl::StrCat("cannot run '", words[0], "': ", ErrorText(errno)));
}

absl::StatusOr<int> Answer(const CommandRow& command, Words words,
                           const cli::ClusterOptions& cluster, bool is_captured) {
  const std::string name = command.name;
  if (name == "salloc") return Salloc(std::move(words));
  absl::StatusOr<Options> options = Options::Parse(command, words);
  if (options.ok() && options->Has("help")) return cli::PrintOut(HelpOf(command));
  if (options.ok() && options->Has("version")) return cli::PrintOut(kVersionLine);
  if (name == "srun") return SrunAlone(std::move(words), cluster, is_captured);
  if (!options.ok()) return options.status();

  if (is_captured && AreStreamsMerged() && !options->Has("test-only"))
    dup2(FileDescriptor(open("/dev/null", O_WRONLY)).get(), STDERR_FILENO);
  const Call call{*std::move(options), cluster, is_captured};
  if (name == "sbatch") return Sbatch(call);
  const std::map<std::string, absl::Status (*)(const Call&)> others = {
      {"squeue", Squeue},     {"sacct", Sacct},       {"scancel", Scancel}, {"sinfo", Sinfo},
      {"scontrol", Scontrol}, {"sacctmgr", Sacctmgr}, {"sshare", Sshare}};
  if (absl::Status done = others.at(name)(call); !done.ok()) return done;
  return 0;
}

int RunCommand(const CommandRow& command, Words words, const cli::ClusterOptions& cluster,
               bool is_captured) {
  if (const std::string script = ScriptOfJobFor(command, words); !script.empty()) {
    words.insert(words.begin(), script);
    return cli::Complain(Execute(words));
  }
  const FileDescriptor errors(fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, 0));
  const absl::StatusOr<int> code = Answer(command, words, cluster, is_captured);
  if (code.ok()) return *code;
  const std::string line = absl::StrCat(
      command.name, ": error: ", Printable(std::string(code.status().message()), kErrorBytesMax),
      "\n");
  WriteAll(errors.get(), line);
  if (absl::IsUnimplemented(code.status()) && Acts(command, words)) FailCallingJob(line);
  return kExitOfSlurmError;
}

int AsSlurm(const cli::CommandLine& line) {
  const Words& words = line.command;
  if (words.empty() || words[0].empty()) {
    return cli::Complain(
        absl::InvalidArgumentError("COMMAND is missing; see fanmill as-slurm --help"));
  }
  if (const absl::Status made = MakeLinks(); !made.ok()) return cli::Complain(made);
  if (const CommandRow* command = FindCommand(words[0])) {
    return RunCommand(*command, {words.begin() + 1, words.end()}, line.cluster, false);
  }
  for (const auto& [name, value] : VariablesOf(line.cluster)) {
    if (!value.empty()) setenv(name.c_str(), value.c_str(), 1);
  }
  const std::string path = fleet::WithoutAsSlurm(OwnVariable("PATH"));
  SetOwnVariable(absl::StrCat("PATH=", LinksFolder(), ":", path.empty() ? "/usr/bin:/bin" : path));
  OfferStderr();
  cli::Complain(Execute(words));
  return kExitNotStarted;
}

}  // namespace

void AddAsSlurm(CommandSpec& app, cli::CommandLine& line) {
  CommandSpec* command = app.AddSubcommand(kAsSlurmName, kAboutAsSlurm);
  command->footer = kAsSlurmFooter;
  command
      ->Add(cli::kCommandName, Option::Takes::kManyValues, "the program to run, and its arguments")
      ->Usage("[--] COMMAND [ARGS...]");
  command->run = [&line] { return AsSlurm(line); };
}

std::optional<int> RunIfLink(std::span<char*> argv) {
  const std::string_view program = argv.empty() ? "" : argv[0];
  const CommandRow* command = FindCommand(program.substr(program.rfind('/') + 1));
  if (command == nullptr) return std::nullopt;
  return RunCommand(*command, {argv.begin() + 1, argv.end()}, ClusterOfVariables(),
                    IsStderrCaptured());
}

void HideLinksFrom(const std::string& subcommand) {
  const bool starts_parts = subcommand == "up" || subcommand == "add" || subcommand == "allocate" ||
                            subcommand == "restart";
  const std::string path = OwnVariable("PATH");
  if (starts_parts && !path.empty()) SetOwnVariable("PATH=" + fleet::WithoutAsSlurm(path));
}

}  // namespace fanmill::slurm
