// HeldProcess: another process, held by its open folder in /proc. The folder stays tied to that
// process, so a signal never reaches a later process with the same pid. It offers no way to wait.
#ifndef FANMILL_LIB_OS_HELD_PROCESS_H_
#define FANMILL_LIB_OS_HELD_PROCESS_H_

#include <sys/types.h>

#include <cstdint>
#include <optional>

#include "lib/os/file.h"

namespace fanmill {

class HeldProcess {
 public:
  // Returns the process with this pid if its ProcessStat::began matches.
  static std::optional<HeldProcess> IfBegan(pid_t pid, uint64_t began);
  // Returns the process with this pid if it is a child of `parent`, or of the caller, which may
  // have adopted it.
  static std::optional<HeldProcess> IfChildOf(pid_t pid, pid_t parent);

  // Does nothing if the process has ended.
  void Signal(int number) const;
  // Returns true if all its threads have exited, even if its parent has not reaped it.
  bool HasEnded() const;

 private:
  explicit HeldProcess(pid_t pid);

  FileDescriptor folder_;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_OS_HELD_PROCESS_H_
