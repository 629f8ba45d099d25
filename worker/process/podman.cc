#include "worker/process/podman.h"

#include <fcntl.h>
#include <sys/resource.h>
#include <unistd.h>

#include <string>
#include <utility>

#include "lib/os/file.h"
#include "lib/os/held_process.h"

namespace fanmill {
namespace {

// Unlike the command line, the name is readable while the process hangs in the kernel.
std::string ProcessName(pid_t pid) {
  const std::string path = "/proc/" + std::to_string(pid) + "/comm";
  const FileDescriptor file(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  char line[32];
  const ssize_t size = read(file.get(), line, sizeof line);
  return size <= 0 ? "" : std::string(line, static_cast<size_t>(size) - 1);
}

rlim_t TagOfProcess(pid_t pid) {
  rlimit limit{};
  return prlimit(pid, RLIMIT_LOCKS, nullptr, &limit) == 0 ? limit.rlim_cur : RLIM_INFINITY;
}

}  // namespace

bool IsPodman(pid_t pid) { return ProcessName(pid) == "podman"; }

bool IsPodmanPause(pid_t pid) {
  const std::string name = ProcessName(pid);
  return (name == "catatonit" || name.starts_with("podman")) &&
         EnvironmentOf(pid).value_or("").find("_PODMAN_PAUSE=") != std::string::npos;
}

// conmon leads a session, and its container starts another one.
bool IsContainerMonitor(pid_t pid) {
  const pid_t session = getsid(pid);
  return session > 0 && session != getsid(0) && ProcessName(session) == "conmon";
}

std::vector<pid_t> AdoptedMonitors() {
  std::vector<pid_t> children = ChildrenOf(getpid());
  std::erase_if(children, [](pid_t child) { return !IsContainerMonitor(child); });
  return children;
}

std::vector<Kin> ContainersOf(pid_t task, const std::vector<pid_t>& monitors) {
  std::vector<Kin> processes;
  if (monitors.empty()) return processes;
  const rlim_t tag = TagOfProcess(task);
  if (tag == RLIM_INFINITY || tag == TagOfProcess(getpid())) return processes;  // It has no tag.
  for (const pid_t monitor : monitors) {
    if (TagOfProcess(monitor) != tag) continue;
    processes.push_back({monitor, getpid()});
    WalkKin(monitor, [&processes](const Kin& kin) { processes.push_back(kin); });
  }
  return processes;
}

bool SignalPastApptainer(pid_t task, pid_t group, int signal) {
  if (!ProcessName(task).starts_with("starter")) return false;
  const std::vector<std::string> words = ArgumentsOf(task);
  if (words.empty() || words[0].find(" runtime parent") == std::string::npos) return false;
  std::vector<HeldProcess> members;
  const auto add = [&](const Kin& kin) {
    if (kin.pid == task || getpgid(kin.pid) != group) return;
    if (auto held = HeldProcess::IfChildOf(kin.pid, kin.parent))
      members.push_back(*std::move(held));
  };
  for (const pid_t child : ChildrenOf(getpid())) {
    if (getpgid(child) != group) continue;
    add({child, getpid()});
    WalkKin(child, add);
  }
  for (const HeldProcess& member : members) member.Signal(signal);
  return !members.empty();
}

}  // namespace fanmill
