// fanmill: the person's command.
#include <fcntl.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <csignal>
#include <cstdio>
#include <iostream>
#include <memory>
#include <sstream>
#include <string>
#include <vector>

#include "cli/base/command.h"
#include "cli/base/command_words.h"
#include "cli/base/foreign_options.h"
#include "cli/base/stdout.h"
#include "cli/completion.h"
#include "cli/dashboard/dashboard.h"
#include "cli/doctor/doctor.h"
#include "cli/local/continue.h"
#include "cli/run.h"
#include "lib/core/printable.h"
#include "lib/daemon/flags.h"
#include "lib/daemon/help.h"
#include "lib/daemon/man_page.h"
#include "lib/daemon/option_text.h"
#include "lib/os/kernel_check.h"
#include "lib/os/last_words.h"
#include "lib/os/process.h"

namespace fanmill::cli {
namespace {

constexpr char kAbout[] =
    "Fanmill runs many commands in parallel, on this machine or on a cluster. No task gets lost, "
    "no process is left behind, and a report shows where the time went.";

constexpr size_t kMessageBytesMax = 2000;

constexpr char kFooter[] =
    "  ls *.log | fanmill run gzip            # compresses each log file\n"
    "  fanmill demo                           # shows a cluster at work\n"
    "  fanmill up node1 node2                 # starts a cluster: workers over ssh\n"
    "  seq 100 | fanmill submit --wait --cwd / echo task {}\n"
    "  fanmill down\n\n"
    "fanmill COMMAND --help shows the options of a command, with examples.\n\n"
    "Exit codes: 0 success, 1 a task failed, 2 wrong usage, 3 cancelled, 4 a timeout expired, 5 "
    "Fanmill itself failed (no controller, port in use, disk full), 6 a process did not confirm "
    "that it stopped, 128+N ended by signal N.";

// The parser's own words, but for the mistake that it words badly.
int Explain(const CLI::App& app, const CLI::ParseError& error) {
  const std::vector<std::string> unknown = app.remaining();
  if (app.get_subcommands().empty() && !unknown.empty() && unknown[0][0] != '-') {
    Say("unknown command '" + Printable(unknown[0], kTypedBytesShown) + "'; see fanmill --help");
    return kExitUsage;
  }
  if (error.get_exit_code() == 0) {  // --help and --version
    std::ostringstream text;
    app.exit(error, text, std::cerr);
    return PrintOut(text.str());
  }
  const CLI::App& command = app.get_subcommands().empty() ? app : *app.get_subcommands().back();
  const std::string foreign = UnknownOption(error, app);
  const bool runs_tasks = command.get_option_no_throw(kCommandName) != nullptr;
  const std::string instead = runs_tasks ? InsteadOf(foreign) : "";
  Say(Printable(Explained(error), kMessageBytesMax) + "; " +
      (instead.empty() ? WhatToDo(command, foreign) : instead));
  return kExitUsage;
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

// In the order of --help, where the newcomer begins at the top.
void AddCommands(CLI::App& app, CommandLine& line) {
  app.group("On this machine");
  AddRun(app, line);
  AddContinue(app, line);
  AddDemo(app, line);
  app.group("On a cluster");
  AddUp(app, line);
  AddAdd(app, line);
  AddDown(app, line);
  UseClusterOptions(app, true);
  AddAllocate(app, line);
  AddSubmit(app, line);
  AddInspect(app, line);
  AddDashboard(app, line);
  AddSteer(app, line);
  UseClusterOptions(app, false);
  app.group("Cluster maintenance");
  AddKeygen(app, line);
  AddVerify(app, line);
  UseClusterOptions(app, true);
  AddDoctor(app, line);
  AddPrune(app, line);
  AddDrain(app, line);
  AddShutdown(app, line);
}

int Main(int argc, char** argv) {
  // Nobody needs what destructors would tidy up, and they take longer than a short task.
  CLI::App& app = *new CLI::App(kAbout, "fanmill");
  app.footer(kFooter);
  app.require_subcommand(1);
  app.fallthrough();
  AddHelp(app);
  app.set_version_flag("--version", "fanmill " + Version(), "show the version");
  AddCompletionFlag(app);
  AddManPageFlag(app);
  CommandLine line;
  AddClusterOptions(app, line.cluster);
  AddCommands(app, line);
  RefuseValuesOfFlags(app);
  if (argc == 1) {
    std::fputs(app.help().c_str(), stderr);
    return kExitUsage;
  }
  line.words.assign(argv + 1, argv + argc);
  line.options = line.words;
  line.command = TakeCommandWords(app, line.options);
  std::vector<std::string> words(line.options.rbegin(), line.options.rend());  // as it wants them
  try {
    app.parse(std::move(words));
  } catch (const CLI::ParseError& error) {
    return Explain(app, error);
  }
  if (const absl::Status kernel = CheckKernel(); !kernel.ok()) {
    Say(std::string(kernel.message()));
    return kExitUnable;
  }
  const int code = line.chosen();
  return code == kExitSignalBase + SIGINT ? DieOfInterrupt() : code;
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
