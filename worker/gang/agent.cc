// The agent runs the shell lines of the launchers, until part 0 ends or the worker stops it.
#include <sys/signalfd.h>
#include <sys/wait.h>

#include <csignal>
#include <deque>
#include <map>

#include "lib/os/clock.h"
#include "lib/os/stop_signals.h"
#include "worker/gang/mpi.h"
#include "worker/process/descendants.h"

namespace fanmill {
namespace {

constexpr Duration kLookForHeadEvery = Seconds(5);
constexpr size_t kEndedLinesMax = 1024;  // Their exit codes stay, in case a reply is lost.

class MpiAgent {
 public:
  MpiAgent(const GangPart& part, Meeting& meeting) : shell_(part.command), meeting_(meeting) {
    shell_.program = "/bin/sh";
  }

  absl::StatusOr<int> Run() {
    BlockAllSignals();
    sigset_t awaited;
    sigemptyset(&awaited);
    for (const int number : {SIGCHLD, SIGTERM}) sigaddset(&awaited, number);
    const FileDescriptor signals(signalfd(-1, &awaited, SFD_NONBLOCK | SFD_CLOEXEC));
    // After SIGTERM, the ranks have the grace to save their state.
    for (bool is_stopped = false; !is_stopped || HasChildren();) {
      const Instant look = Now() + kLookForHeadEvery;
      if (const auto arrival = meeting_.Receive(look, signals.get())) {
        if (arrival->message.kind == PartMessage::Kind::kEnd) return 0;
        if (absl::Status started = OnMessage(*arrival); !started.ok()) return started;
      }
      for (signalfd_siginfo got; read(signals.get(), &got, sizeof got) > 0;)
        is_stopped = is_stopped || got.ssi_signo == SIGTERM;
      ReapLines();
      // A broken connection may have lost the kEnd. Silence alone never ends the agent.
      if (Now() >= look && running_.empty() && meeting_.HasLeft(0)) return 0;
    }
    return W_EXITCODE(0, SIGTERM);
  }

 private:
  struct Launch {
    uint64_t connection = 0;  // of the launcher's newest message
    std::optional<uint64_t> code;
  };

  absl::Status OnMessage(const Meeting::Arrival& arrival) {
    if (arrival.message.kind != PartMessage::Kind::kLaunch) return absl::OkStatus();
    const auto [launch, is_new] = launches_.try_emplace(arrival.message.number);
    launch->second.connection = arrival.connection;
    if (!is_new) {
      ReplyIfEnded(launch->second);
      return absl::OkStatus();
    }
    shell_.argv = {"sh", "-c", "--", arrival.message.text};
    const absl::StatusOr<pid_t> child = StartInSameGroup(shell_);
    if (child.ok()) running_[*child] = launch->first;
    return child.status();
  }

  void ReapLines() {
    int status = 0;
    for (pid_t child; (child = waitpid(-1, &status, WNOHANG)) > 0;) {
      const auto line = running_.extract(child);
      if (line.empty()) continue;  // an adopted orphan
      Launch& launch = launches_.at(line.mapped());
      launch.code = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
      ReplyIfEnded(launch);
      ended_.push_back(line.mapped());
      if (ended_.size() <= kEndedLinesMax) continue;
      launches_.erase(ended_.front());
      ended_.pop_front();
    }
  }

  void ReplyIfEnded(const Launch& launch) {
    if (launch.code.has_value())
      meeting_.Reply(launch.connection, {PartMessage::Kind::kExit, *launch.code});
  }

  Command shell_;
  Meeting& meeting_;
  std::map<uint64_t, Launch> launches_;  // by the number of the kLaunch
  std::map<pid_t, uint64_t> running_;
  std::deque<uint64_t> ended_;
};

}  // namespace

// Ranks have process groups of their own, which a worker spares after a success.
absl::StatusOr<int> RunAgent(const GangPart& part, Meeting& meeting) {
  BecomeSubreaper();
  absl::StatusOr<int> status = MpiAgent(part, meeting).Run();
  KillAllDescendants();
  return status;
}

}  // namespace fanmill
