// A worker's second connection to the sink's results socket. It carries the large outputs, so that
// small results do not wait behind them. The sink does not distinguish the two connections. R64
#ifndef FANMILL_LIB_CORE_BULK_RESULTS_H_
#define FANMILL_LIB_CORE_BULK_RESULTS_H_

#include <string>
#include <utility>

#include "lib/core/local.h"
#include "lib/core/peer.h"

namespace fanmill {

inline constexpr PeerId kBulkResults{Channel::kResults, 1};

// Opens or replaces the second connection, and leaves the first one alone.
inline Connect ConnectBulkResults(std::string endpoint) {
  return {kBulkResults.channel, std::move(endpoint), {}, kBulkResults.id};
}

inline bool IsBulk(const Connect& connect) {
  return PeerId{connect.channel, connect.lane} == kBulkResults;
}

}  // namespace fanmill

#endif  // FANMILL_LIB_CORE_BULK_RESULTS_H_
