// fanmill supervise: the processes that restart the parts and hosts of a cluster. `fanmill up`
// starts this command.
//
// It is two processes, and each replaces the other after a kill. The parent only waits.
#include <spdlog/spdlog.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <ctime>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "fleet/hosts/fleet_hosts.h"
#include "fleet/supervisor/supervisor.h"
#include "fleet/supervisor/supervisor_record.h"
#include "lib/daemon/flags.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"
#include "lib/os/stop_signals.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

constexpr Duration kOnRecordPatience = Seconds(10);
constexpr Duration kOnRecordRetry = Millis(5);
constexpr timespec kChildPause{1, 0};

// The record names this process only after its start.
bool AwaitBeingOnRecord(const std::string& state) {
  for (const Instant deadline = Now() + kOnRecordPatience; Now() < deadline;) {
    const std::optional<fleet::RecordedProcess> recorded = fleet::RecordedSupervisor(state);
    if (recorded.has_value() && recorded->pid == getpid()) return true;
    WaitFor(kOnRecordRetry);
  }
  return false;
}

// Passes a stop signal on. Returns true if the child has died without such a request.
bool AwaitDeathOf(pid_t child, const sigset_t& signals) {
  bool is_stopping = false;
  int status = 0;
  while (waitpid(child, &status, WNOHANG) == 0) {
    const int number = sigwaitinfo(&signals, nullptr);
    if (number < 0 || number == SIGCHLD) continue;
    is_stopping = true;
    kill(child, SIGTERM);
  }
  return !is_stopping && (!WIFEXITED(status) || WEXITSTATUS(status) != kExitOk);
}

int Supervise(const std::string& state) {
  IgnoreHangupWithoutTerminal();
  CommonFlags flags;
  flags.program = "fanmill-supervise";
  StartLogging(flags);
  if (!AwaitBeingOnRecord(state)) {
    Say("only fanmill up starts this command");
    return kExitUsage;
  }
  std::signal(SIGCHLD, SIG_DFL);  // the kernel would reap the child if the signal were ignored
  const sigset_t stops = StopSignals();
  const sigset_t signals = BlockStopSignals({SIGCHLD});
  const pid_t keeper = getpid();
  do {
    const pid_t child = fork();
    if (child == 0) {
      WatchSignals();
      pthread_sigmask(SIG_UNBLOCK, &signals, nullptr);
      Supervisor(state, keeper).Run();
      return kExitOk;
    }
    if (child > 0 && !AwaitDeathOf(child, signals)) break;
    spdlog::warn("event=restarted name=supervisor");
  } while (sigtimedwait(&stops, nullptr, &kChildPause) < 0);
  return kExitOk;
}

}  // namespace

void AddSupervise(CommandSpec& app) {
  struct Options {
    std::string state;
    std::vector<std::string> hosts;
  };
  auto options = std::make_shared<Options>();
  CommandSpec* supervise =
      app.AddSubcommand("supervise",
                        "Restart the parts and hosts of a cluster when they fail.\n\n"
                        "fanmill up starts this command, unless it has the option --no-restart.");
  supervise->heading = kUnlisted;
  supervise->AddOption("HOST", options->hosts, "only start the workers of these hosts, and exit")
      ->ValueName("");
  supervise->option_group = kGeneralOptions;
  AddStateOption(*supervise, options->state);
  supervise->run = [options] {
    return options->hosts.empty() ? Supervise(options->state)
                                  : RestartHosts(options->state, options->hosts);
  };
}

}  // namespace fanmill::cli
