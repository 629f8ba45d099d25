// LedgerScene: the time, the state and the outbox that the ledger passes to its parts for one call.
#ifndef FANMILL_SINK_SCENE_H_
#define FANMILL_SINK_SCENE_H_

#include <cstdint>
#include <map>
#include <string>

#include "lib/core/message.h"
#include "lib/core/wire.h"
#include "sink/batches.h"

namespace fanmill {

struct LedgerScene {
  Instant now;
  Batches& batches;
  uint64_t durable;  // rows above it are not folded yet
  const Identity& self;
  std::map<std::string, uint64_t>& counters;
  Outbox& outbox;

  void Count(const char* what, uint64_t times = 1) const { counters[what] += times; }
};

}  // namespace fanmill

#endif  // FANMILL_SINK_SCENE_H_
