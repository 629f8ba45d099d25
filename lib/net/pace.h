// Keeps a TCP connection from filling the queue of this host's own link, where the small messages
// of other connections would wait behind it. A queue elsewhere changes nothing. R211
#ifndef FANMILL_LIB_NET_PACE_H_
#define FANMILL_LIB_NET_PACE_H_

#include <cstdint>

#include "lib/core/instant.h"

namespace fanmill {

inline constexpr uint64_t kUnpaced = UINT32_MAX;

// Returns the next limit of a connection whose packets wait for `queued` on this host. `speed` is
// its mean so far. All rates are bytes a second.
uint64_t NextPace(uint64_t pace, uint64_t speed, Duration queued);

// Takes one such step. It does nothing unless the descriptor is a connection to this local port.
void AdjustPace(int descriptor, uint16_t port);

}  // namespace fanmill

#endif  // FANMILL_LIB_NET_PACE_H_
