// How the caller of a long transfer watches it, and stops it.
#ifndef FANMILL_LIB_TRANSFER_WATCH_H_
#define FANMILL_LIB_TRANSFER_WATCH_H_

#include <cstdint>
#include <functional>
#include <string_view>

#include "absl/status/status.h"
#include "lib/core/instant.h"

namespace fanmill {

struct TransferNews {
  uint64_t moved = 0;    // plain bytes that were sent or received since the last call
  uint64_t packed = 0;   // the size of received bytes on the link
  uint64_t skipped = 0;  // those that the store had already
  uint64_t hashed = 0;
  Duration silence{0};            // for how long the sink has not replied
  std::string_view no_room = {};  // why the sink takes no more pieces now
  std::string_view outage = {};   // why an object store does not serve the work now
};

// The working thread calls it for each piece, and several times a second while it waits. An error
// ends the work, which returns that error.
using TransferWatch = std::function<absl::Status(const TransferNews&)>;

}  // namespace fanmill

#endif  // FANMILL_LIB_TRANSFER_WATCH_H_
