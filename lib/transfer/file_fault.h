// FileFault: the reason why a file cannot be read, sent or written. The source of an error attaches
// it to the status, and each caller passes that status on unchanged. Only the last receiver turns
// it into an exit code, or into the outcome of a pipeline's task.
#ifndef FANMILL_LIB_TRANSFER_FILE_FAULT_H_
#define FANMILL_LIB_TRANSFER_FILE_FAULT_H_

#include <cstdint>
#include <optional>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"

namespace fanmill {

enum class FileFault : uint8_t {
  kTask,     // The task or its command names a file that is missing, unusable or in conflict.
  kChanged,  // The file has changed between its hashing and its upload. A second try may work.
  kContent,  // The stored bytes are lost or damaged, so the task has to run again.
  kTarget,   // The place of the file cannot take it, as on a full disk.
  kObject,   // An object store refuses this object, but may serve others.
  kStore,    // This machine cannot use an object store: a wrong key, bucket or rclone.
  kOutage,   // An object store has not answered for too long.
};

// The status never has a code that stands for a silent or refusing cluster.
absl::Status FileError(FileFault fault, absl::string_view message);

// Returns nothing for a success, an interruption, a missing object or an error of the cluster.
// A plain kInvalidArgument is the task's fault, and a plain kDataLoss is the content's.
std::optional<FileFault> FaultOf(const absl::Status& status);

}  // namespace fanmill

#endif  // FANMILL_LIB_TRANSFER_FILE_FAULT_H_
