#include "lib/os/held_process.h"

#include <fcntl.h>

#include <cerrno>
#include <string>

#include "lib/os/process_stat.h"
#include "lib/os/system_calls.h"

namespace fanmill {

std::optional<HeldProcess> HeldProcess::IfBegan(pid_t pid, uint64_t began) {
  HeldProcess held(pid);
  const ProcessStat stat = StatIn(held.folder_.get());
  if (stat.state == 'X' || stat.began != began) return std::nullopt;
  return held;
}

std::optional<HeldProcess> HeldProcess::IfChildOf(pid_t pid, pid_t parent) {
  HeldProcess held(pid);
  const ProcessStat stat = StatIn(held.folder_.get());
  if (stat.state == 'X' || (stat.parent != parent && stat.parent != getpid())) return std::nullopt;
  return held;
}

// pidfd_send_signal refuses a descriptor with O_PATH.
HeldProcess::HeldProcess(pid_t pid)
    : folder_(open(("/proc/" + std::to_string(pid)).c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC)) {}

void HeldProcess::Signal(int number) const {
  syscall(SYS_pidfd_send_signal, folder_.get(), number, nullptr, 0);
}

bool HeldProcess::HasEnded() const {
  const ProcessStat stat = StatIn(folder_.get());
  if (stat.state != 'X') return stat.HasEnded();
  // The file is also unreadable if the caller has no free descriptor.
  return syscall(SYS_pidfd_send_signal, folder_.get(), 0, nullptr, 0) != 0 && errno == ESRCH;
}

}  // namespace fanmill
