// Landlock lets a thread give up its access to files, without privileges. The limit passes to its
// threads and children. docs/reference/confinement.md lists what Landlock leaves open. R302
#ifndef FANMILL_LIB_OS_LANDLOCK_H_
#define FANMILL_LIB_OS_LANDLOCK_H_

#include <cstdint>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "lib/os/file.h"

namespace fanmill {

// Returns the kernel's version of Landlock after a trial, or why it cannot confine a task.
absl::StatusOr<uint32_t> TryLandlock();

// Each value up to kAll includes those before it.
enum class Access : uint8_t {
  kNone,
  kList,     // the names in a folder
  kRead,     // also runs programs
  kConnect,  // to Unix sockets
  kAll,
  kDeposit,  // only creates folders, and moves files into them
};

// A ruleset denies each access that it does not allow. If the kernel can, it also keeps signals and
// abstract Unix sockets within the confined processes.
class Ruleset {
 public:
  Ruleset();

  // The rule covers all that lies below the path, and stays with the file through a rename. It
  // ignores a path that does not exist.
  void Allow(const std::string& path, Access access);
  // `fd` may be open with O_PATH.
  void Allow(int fd, bool is_folder, Access access);
  // Returns the first error. The ruleset then lacks rules, and must not be used.
  const absl::Status& status() const { return status_; }
  int fd() const { return fd_.get(); }

  // Runs the work on a new, confined thread, and waits for it.
  absl::Status Run(absl::FunctionRef<absl::Status()> work) const;
  // Returns the descriptor of the ruleset whose Run has called this function, or -1. A child of
  // such a thread has to enter it again, because it could otherwise trace that thread.
  static int OfThisThread();

 private:
  FileDescriptor fd_;
  absl::Status status_;
};

// Only calls the work if the ruleset is null.
inline absl::Status RunWithin(const Ruleset* ruleset, absl::FunctionRef<absl::Status()> work) {
  return ruleset == nullptr ? work() : ruleset->Run(work);
}

// Confines the calling thread, and drops its capabilities. It makes only raw system calls. Returns
// false with errno set.
bool EnterRuleset(int fd);

}  // namespace fanmill

#endif  // FANMILL_LIB_OS_LANDLOCK_H_
