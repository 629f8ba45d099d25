// The settings of the sink, which all its parts read.
#ifndef FANMILL_SINK_OPTIONS_H_
#define FANMILL_SINK_OPTIONS_H_

#include <cstdint>
#include <functional>
#include <string>

#include "lib/core/flow/inflows.h"
#include "lib/core/machine_clock.h"
#include "lib/core/sink_limits.h"
#include "sink/checkpoint_pace.h"
#include "sink/facts.h"
#include "sink/reads.h"
#include "sink/room.h"

namespace fanmill {

struct LedgerOptions : RoomOptions {
  uint64_t epoch = 0;
  uint64_t directory = 0;
  uint64_t seed = 0;
  std::string version;
  std::string host;
  std::string name;
  uint64_t pid = 0;
  pb::Durability durability = pb::DURABILITY_UNKNOWN;  // of the journal
  std::string controller;                              // numeric endpoint of its control ROUTER
  pb::Endpoints endpoints;                             // results and facts, as others reach them
  MachineClock clock;
  std::function<pb::SlowCommits(Instant)> read_commits;  // as in MemberOptions

  uint64_t batches_max = kSinkBatchesMax;  // known at all; then the oldest ends are let go
  uint64_t keep_batches = UINT64_MAX;      // whose results stay once they ended. R109
  uint64_t details_bytes = 32 << 20;       // for the details of ended batches. R142
  uint64_t askers_max = 64;                // whose facts wait for the disk
  // R105: whether its journal recovers, so that what is let go of has to be remembered there; and
  // how many rows are let go of at once.
  bool journal_lasts = true;
  uint64_t release_rows = 64;
  bool has_store = true;  // A start reads the store's index.
  // Returns true if the piece has the bytes that its name stands for; empty: each has. R298
  std::function<bool(const pb::Piece&)> has_own_name;
  Duration hello_every = Millis(500);
  Duration lease = Seconds(5);
  Duration leave_wait = Seconds(1);
  InflowLimits inflows;  // for results
  FactsLimits facts;
  ReadLimits reads;
  CheckpointLimits checkpoints;
};

}  // namespace fanmill

#endif  // FANMILL_SINK_OPTIONS_H_
