// RcloneProcess: one `rclone rcd`, which ends with this object or this process. Its socket has no
// name after the start, because rclone can run commands. Thread-safe.
#ifndef FANMILL_LIB_REMOTE_RCLONE_PROCESS_H_
#define FANMILL_LIB_REMOTE_RCLONE_PROCESS_H_

#include <future>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "absl/status/statusor.h"
#include "lib/os/subprocess.h"
#include "lib/transfer/watch.h"

namespace fanmill {

inline constexpr char kInstallRclone[] =
    "install rclone 1.68 or later from conda-forge or from rclone's own download, or name it in "
    "$FANMILL_RCLONE";

class RcloneProcess {
 public:
  // FileFault::kStore: the program does not run here, or is too old.
  static absl::StatusOr<std::shared_ptr<RcloneProcess>> Start(
      const std::string& program, const std::vector<std::string>& variables,
      const TransferWatch& watch);
  ~RcloneProcess();

  // Returns the body of the reply, which may describe an error. kAborted: rclone has ended. If the
  // watch ends the wait, rclone stops the request.
  absl::StatusOr<std::string> Post(const std::string& method, const std::string& json,
                                   const TransferWatch& watch) const;
  bool HasEnded() const { return EndsWithin(Duration{0}); }

 private:
  RcloneProcess() = default;
  absl::Status Launch(const ProgramCall& call);
  absl::StatusOr<std::string> AwaitVersion(const std::string& socket, const TransferWatch& watch);
  bool EndsWithin(Duration time) const;

  absl::StatusOr<Subprocess> process_;
  FileDescriptor socket_;  // of its path
  std::promise<void> released_;
  std::thread parent_;  // The kernel kills rclone when the thread that has started it ends.
};

}  // namespace fanmill

#endif  // FANMILL_LIB_REMOTE_RCLONE_PROCESS_H_
