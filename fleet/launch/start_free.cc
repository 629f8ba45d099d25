#include "fleet/launch/start_free.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdint>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "fleet/launch/start_program.h"
#include "lib/os/file.h"
#include "lib/os/process.h"
#include "lib/os/stop_signals.h"

namespace fanmill::fleet {
namespace {

// With fewer, a kill ends them in half the time if each has a session of its own.
constexpr size_t kOwnSessionsMax = 250;
constexpr char kLowPriority[] = "10";  // of the session that many share, from -20 to 19

// A part as the starter needs it: after fork, nothing may allocate.
struct Prepared {
  std::vector<char*> argv;
  std::string log;
  std::vector<char*> variables = {};  // empty: the part keeps the environment of this process
  std::string directory = {};
};

// If the directory is gone, the part starts in the current one.
void EnterEnvironment(const Prepared& part) {
  if (part.variables.empty()) return;
  environ = const_cast<char**>(part.variables.data());
  std::ignore = chdir(part.directory.c_str());
}

struct Report {
  uint32_t part;
  Started started;
};

// Runs in a child, so that the processes have no parent once it has ended. Holds back SIGTERM until
// each process that it starts is reported. Ends the last process if the parent dies before it has
// confirmed the report, because no record may name that process.
void StartAll(const std::vector<Prepared>& parts, int reports) {
  sigset_t stop;
  sigemptyset(&stop);
  sigaddset(&stop, SIGTERM);
  sigprocmask(SIG_BLOCK, &stop, nullptr);
  std::signal(SIGTERM, SIG_DFL);  // one that is ignored would not wait
  std::signal(SIGPIPE, SIG_IGN);
  const bool own_sessions = parts.size() <= kOwnSessionsMax;
  setsid();
  if (!own_sessions) {
    const int priority = open("/proc/self/autogroup", O_WRONLY | O_CLOEXEC);
    if (priority >= 0 && write(priority, kLowPriority, sizeof kLowPriority - 1) > 0)
      close(priority);
  }
  for (uint32_t number = 0; number < parts.size() && !SignalWaits(SIGTERM); ++number) {
    const Prepared& part = parts[number];
    const auto begin = [own_sessions, &part] {
      if (own_sessions) setsid();
      EnterEnvironment(part);
    };
    const Report report{number, StartProgram(part.argv.data(), part.log.c_str(), std::cref(begin))};
    char receipt = 0;
    const bool is_told = write(reports, &report, sizeof report) == sizeof report &&
                         TEMP_FAILURE_RETRY(read(reports, &receipt, 1)) == 1;
    if (!is_told && report.started.error == 0) kill(report.started.pid, SIGKILL);
    if (!is_told || report.started.error != 0) break;
  }
  _exit(0);
}

std::vector<Prepared> Prepare(const std::vector<Part>& parts, const StartHooks& hooks) {
  std::vector<Prepared> prepared;
  prepared.reserve(parts.size());
  for (const Part& part : parts) {
    prepared.push_back({Pointers(part.argv), hooks.log(part.name)});
    if (!part.environment.has_value()) continue;
    prepared.back().variables = Pointers(part.environment->variables);
    prepared.back().directory = part.environment->directory;
  }
  return prepared;
}

}  // namespace

absl::Status StartFree(const std::vector<Part>& parts, const StartHooks& hooks) {
  const std::vector<Prepared> prepared = Prepare(parts, hooks);
  int ends[2];
  if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) {
    return absl::UnavailableError(absl::StrCat("cannot start processes: ", ErrorText(errno)));
  }
  const FileDescriptor reports(ends[0]);
  FileDescriptor reporting(ends[1]);
  const pid_t starter = fork();
  if (starter == 0) {
    close(reports.get());  // so that writing fails once the parent has ended
    StartAll(prepared, reporting.get());
  }
  if (starter < 0) {
    return absl::UnavailableError(absl::StrCat("cannot start processes: ", StartErrorText(errno)));
  }
  reporting = FileDescriptor();
  absl::Status status;
  Report report = {};
  bool asked = false;
  while (true) {
    const ssize_t size = read(reports.get(), &report, sizeof report);
    if (size < 0 && errno != EINTR) break;
    if (size == 0) break;
    if (size > 0 && report.started.error != 0) {
      status = absl::UnavailableError(absl::StrCat("cannot start ", parts[report.part].argv[0],
                                                   ": ", StartErrorText(report.started.error)));
    } else if (size > 0) {
      const absl::Status told =
          hooks.on_started(RecordedProcess::Of(report.started.pid, parts[report.part].name));
      if (status.ok()) status = told;
    }
    if ((hooks.interrupted() || !status.ok()) && !std::exchange(asked, true))
      kill(starter, SIGTERM);
    if (size > 0) send(reports.get(), "", 1, MSG_NOSIGNAL);
  }
  waitpid(starter, nullptr, 0);
  if (status.ok() && asked) return absl::CancelledError("interrupted");
  return status;
}

}  // namespace fanmill::fleet
