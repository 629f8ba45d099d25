// ServerState: the folder of a server. It refuses a start after the loss of the journal, protects
// the files from the system's cleaner, and reports those that vanish while the server runs.
#ifndef FANMILL_LIB_DAEMON_SERVER_STATE_H_
#define FANMILL_LIB_DAEMON_SERVER_STATE_H_

#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "lib/journal/state_directory.h"
#include "lib/journal/witness.h"

namespace fanmill {

struct DaemonFlags;

class ServerState {
 public:
  static absl::StatusOr<std::unique_ptr<ServerState>> Open(const DaemonFlags& flags);

  const StateDirectory& directory() const { return directory_; }
  // Takes the checks of the open journal.
  void OnChecked(FileLoss loss);
  // Returns "" if nothing is lost. Thread-safe.
  std::string LossText() const;

 private:
  ServerState(StateDirectory directory, Witness witness)
      : directory_(std::move(directory)), witness_(std::move(witness)) {}

  StateDirectory directory_;
  const Witness witness_;
  FileDescriptor hold_;            // of the folder above, which may have the key and the address
  std::optional<FileLoss> found_;  // by the last check
  mutable std::mutex mutex_;
  FileLoss reported_;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_DAEMON_SERVER_STATE_H_
