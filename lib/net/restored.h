// A restored state directory has the key of its original, which may still run. It therefore leads
// to no cluster until its own controller has started. R238
#ifndef FANMILL_LIB_NET_RESTORED_H_
#define FANMILL_LIB_NET_RESTORED_H_

#include <unistd.h>

#include <string>

#include "absl/status/status.h"

namespace fanmill {

// Holds the original's address for `fanmill up`. It is empty if the backup has none.
inline std::string RestoredAddressFile(const std::string& state) {
  return state + "/restored_address";
}

// systemd and earlier versions keep that file, but each controller leaves its lock file.
inline bool IsRestored(const std::string& state) {
  return access(RestoredAddressFile(state).c_str(), F_OK) == 0 &&
         access((state + "/controller/lock").c_str(), F_OK) != 0;
}

inline absl::Status RestoredError(const std::string& state) {
  return absl::FailedPreconditionError(
      state +
      " is a restored copy whose cluster has not started; start it with fanmill up. To reach the "
      "original, use its own state directory");
}

}  // namespace fanmill

#endif  // FANMILL_LIB_NET_RESTORED_H_
