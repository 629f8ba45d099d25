// ControllerRecord: the key and the address that a controller without --key and --no-key keeps in
// its state directory, where the user's other processes find them. With one of these options, it
// does nothing. R305
#ifndef FANMILL_LIB_DAEMON_CONTROLLER_RECORD_H_
#define FANMILL_LIB_DAEMON_CONTROLLER_RECORD_H_

#include <string>

#include "absl/status/status.h"
#include "lib/daemon/daemon.h"

namespace fanmill {

class ControllerRecord {
 public:
  explicit ControllerRecord(DaemonFlags& flags)
      : flags_(flags), is_used_(!flags.common.no_key && flags.common.key_file.empty()) {}

  // Puts the stored key or a new one into the flags, and writes nothing.
  absl::Status Prepare();
  // REQUIRES for these: this process holds the state directory.
  absl::Status StoreKey() const;
  absl::Status StoreAddress(const std::string& endpoint) const;
  // The user's commands then look for the next cluster, such as a joined one.
  void DeleteAddress() const;

 private:
  std::string FileOf(const char* name) const { return flags_.state + "/" + name; }

  DaemonFlags& flags_;
  const bool is_used_;
  bool is_key_new_ = false;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_DAEMON_CONTROLLER_RECORD_H_
