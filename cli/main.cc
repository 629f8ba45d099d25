// fanmill: the person's command.
#include <fcntl.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <string>
#include <string_view>
#include <vector>

#include "absl/strings/str_join.h"
#include "batch/options/foreign_options.h"
#include "cli/batch/exec.h"
#include "cli/batch/fetch.h"
#include "cli/batch/pack.h"
#include "cli/completion/completion.h"
#include "cli/pipeline/verbs.h"
#include "cli/verbs.h"
#include "lib/core/printable.h"
#include "lib/flags/checks.h"
#include "lib/flags/help.h"
#include "lib/flags/man_page.h"
#include "lib/flags/parse.h"
#include "lib/net/file_room.h"
#include "lib/net/ticket.h"
#include "lib/os/kernel_check.h"
#include "lib/os/last_words.h"
#include "lib/os/process.h"
#include "lib/terminal/command.h"
#include "lib/terminal/command_words.h"
#include "lib/terminal/stdout.h"
#include "slurm/as_slurm.h"

namespace fanmill::cli {
namespace {

constexpr char kAbout[] =
    "Fanmill runs many commands in parallel, on this machine or on a cluster. It is a ZeroMQ "
    "pipeline: a ventilator distributes the tasks, workers run them, and a sink collects the "
    "results. A controller starts each batch, and stops the workers with a kill signal.\n\n"
    "No task gets lost, no process is left behind, and a report shows where the time went.";

constexpr size_t kMessageBytesMax = 2000;

constexpr char kFooter[] =
    "  ls *.log | fanmill run gzip            # compresses each log file\n"
    "  fanmill demo                           # shows a cluster at work\n"
    "  fanmill up node1 node2                 # starts a cluster: workers over ssh\n"
    "  seq 100 | fanmill submit --wait --cwd / echo task {}\n"
    "  fanmill down\n\n"
    "fanmill COMMAND -h shows examples and the main options; --help shows all.\n\n"
    "Exit codes: 0 success, 1 a task failed, 2 wrong usage, 3 cancelled, 4 a timeout expired, 5 "
    "Fanmill itself failed (no controller, port in use, disk full), 6 a process did not confirm "
    "that it stopped, 128+N ended by signal N.";

// Snakemake and others take a program without arguments for their cancel.
bool IsCancelLink(std::string_view program) {
  return program.substr(program.rfind('/') + 1) == "fanmill-cancel";
}

// Returns the cure for an option that another command or program has, or "".
std::string CureForOption(const CommandSpec& command, const std::string& option) {
  if (command.name == "retry" && (option.starts_with("--send") || option.starts_with("--return")))
    return "a retry keeps the paths of its batch. To change them, use fanmill submit again";
  if (command.name == "retry" && (option.starts_with("--nodes") || option == "--mpi"))
    return "a retry keeps the parts of its batch. To change them, use fanmill exec --nodes N again";
  return command.FindOption(kCommandName) != nullptr ? InsteadOf(option) : "";
}

void PrintRefusal(const Parsed& parsed, const CommandLine& line) {
  if (const absl::Status plain = CheckNoTicketText(absl::StrJoin(line.options, " ")); !plain.ok())
    return Say(std::string(plain.message()));
  const std::string instead = CureForOption(*parsed.chosen, parsed.unknown_word);
  Say(Printable(parsed.error, kMessageBytesMax) + "; " +
      (instead.empty() ? WhatToDo(*parsed.chosen, parsed.unknown_word) : instead));
}

// A shell's loop ends with a Ctrl-C only when the command in it has died of the signal, not when it
// returned 130.
int DieOfInterrupt() {
  std::fflush(nullptr);
  std::signal(SIGINT, SIG_DFL);
  sigset_t interrupt;
  sigemptyset(&interrupt);
  sigaddset(&interrupt, SIGINT);
  pthread_sigmask(SIG_UNBLOCK, &interrupt, nullptr);
  std::raise(SIGINT);
  return kExitSignalBase + SIGINT;
}

// Some who start this (node) leave a pipe that does not wait, and a full one would be an error.
void LetOutputWait() {
  for (const int fd : {STDOUT_FILENO, STDERR_FILENO}) {
    const int flags = fcntl(fd, F_GETFL);
    if (flags >= 0 && (flags & O_NONBLOCK) != 0) fcntl(fd, F_SETFL, flags & ~O_NONBLOCK);
  }
}

// --completion bash|zsh prints the script and ends like --help.
void AddCompletionFlag(CommandSpec& app) {
  Option* option = app.Add("--completion", Option::Takes::kOneValue,
                           "print the completion script for this shell. To load it: source "
                           "<(fanmill --completion bash)");
  option->reply = [&app](const CommandSpec& chosen, const std::string& shell) {
    return shell == "bash" ? BashCompletion(app) : ZshCompletion(app);
  };
  OneOf(option, {"bash", "zsh"});
}

// In the order of --help, where the newcomer begins at the top.
void AddCommands(CommandSpec& app, CommandLine& line) {
  app.heading = "On this machine";
  AddRun(app, line);
  AddContinue(app, line);
  pipeline::AddCommands(app, line);
  AddDemo(app, line);
  app.heading = "On a cluster";
  AddUp(app, line);
  AddAdd(app, line);
  AddDown(app, line);
  app.lists_cluster_options = true;
  AddAllocate(app, line);
  AddSupervise(app);
  AddPack(app);
  AddSubmit(app, line);
  AddExec(app, line);
  slurm::AddAsSlurm(app, line);
  AddStatus(app, line);
  AddList(app, line);
  AddPs(app, line);
  AddLogs(app, line);
  AddWait(app, line);
  AddResults(app, line);
  AddFetch(app, line);
  AddReport(app, line);
  AddDashboard(app, line);
  AddStart(app, line);
  AddCancel(app, line);
  AddPause(app, line);
  AddResume(app, line);
  AddRetry(app, line);
  AddShare(app, line);
  app.lists_cluster_options = false;
  app.heading = "In a group";
  AddJoin(app, line);
  AddLeave(app, line);
  app.lists_cluster_options = true;
  AddInvite(app, line);
  AddRevoke(app, line);
  AddTrust(app, line);
  AddPeople(app, line);
  AddUsage(app, line);
  app.lists_cluster_options = false;
  app.heading = "Cluster maintenance";
  AddKeygen(app, line);
  AddVerify(app, line);
  AddBackup(app, line);
  AddRestore(app, line);
  AddRestart(app, line);
  app.lists_cluster_options = true;
  AddDoctor(app, line);
  AddPrune(app, line);
  AddDrain(app, line);
  AddShutdown(app, line);
}

int Main(int argc, char** argv) {
  if (const std::optional<int> code = slurm::RunIfLink({argv, argv + argc})) return *code;
  // Nobody needs what destructors would tidy up, and they take longer than a short task.
  CommandSpec& app = *new CommandSpec("fanmill", kAbout);
  app.footer = kFooter;
  AddHelp(app);
  AddVersionFlag(app);
  AddCompletionFlag(app);
  AddManPageFlag(app);
  CommandLine line;
  AddClusterOptions(app, line.cluster);
  AddCommands(app, line);
  if (argc > 0) {
    line.words.assign(argv + 1, argv + argc);
    if (IsCancelLink(argv[0])) line.words.insert(line.words.begin(), "cancel");
  }
  if (line.words.empty()) {
    std::fputs(HelpOf(app).c_str(), stderr);
    return kExitUsage;
  }
  line.options = line.words;
  line.command = TakeCommandWords(app, line.options);
  const Parsed parsed = Parse(app, line.options);
  const bool is_exec = parsed.chosen->name == kExecName;
  if (!parsed.error.empty()) {
    PrintRefusal(parsed, line);
    return is_exec ? kExitExecFailed : kExitUsage;
  }
  if (!parsed.reply.empty()) return PrintOut(parsed.reply);
  absl::Status usable = RequireFileLimit(kFileLimitMin);
  if (usable.ok()) usable = CheckKernel();
  if (!usable.ok()) {
    Say(std::string(usable.message()));
    return is_exec ? kExitExecFailed : kExitUnable;
  }
  if (is_exec) PrepareLastWords(kExitExecFailed);
  slurm::HideLinksFrom(parsed.chosen->name);
  const int code = parsed.chosen->run();
  const bool is_code_of_task =
      (is_exec || parsed.chosen->name == slurm::kAsSlurmName) && SignalSeen() == 0;
  return code == kExitSignalBase + SIGINT && !is_code_of_task ? DieOfInterrupt() : code;
}

}  // namespace
}  // namespace fanmill::cli

int main(int argc, char** argv) {
  fanmill::PrepareLastWords(fanmill::cli::kExitUnable);
  fanmill::cli::LetOutputWait();
  const int code = fanmill::cli::Main(argc, argv);
  std::fflush(nullptr);
  _exit(code);
}
