// Batches that run and end on a Rig, and a journal with little room for them.
#ifndef FANMILL_TESTS_SINK_ENDED_BATCHES_H_
#define FANMILL_TESTS_SINK_ENDED_BATCHES_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "tests/sink/rig.h"

namespace fanmill {

inline constexpr uint64_t kAll = 100'000;
inline constexpr uint64_t kReserve = kAll / kReserveRoomPart;

inline LedgerOptions WithLimit() {
  LedgerOptions options;
  options.disk_bytes = kAll;
  return options;
}

inline void GiveRoom(Rig& rig, uint64_t bytes) {
  rig.Give({Channel::kJournal}, JournalRoom{bytes});
}

inline void SayOks(Rig& rig, uint32_t batch, uint64_t tasks, size_t value_bytes = 0) {
  pb::Envelope oks = Oks(0, tasks, ChunkId(1, batch));
  oks.mutable_results()->set_batch(batch);
  if (value_bytes > 0) {
    for (uint64_t i = 0; i < tasks; ++i) {
      oks.mutable_results()->add_value_size(static_cast<uint32_t>(value_bytes));
    }
    oks.mutable_results()->set_bytes(std::string(tasks * value_bytes, 'v'));
  }
  rig.Say(Channel::kResults, oks);
}

// The batch runs and ends: its results are durable, and so is CLOSED.
inline void RunBatch(Rig& rig, uint32_t batch, size_t value_bytes = 10) {
  rig.Say(Channel::kFacts, Facts(Sealed(2, batch)), 1);
  SayOks(rig, batch, 2, value_bytes);
  rig.Sync();
  rig.Sync();
}

inline void CancelBatch(Rig& rig, uint32_t batch, bool is_halted = false) {
  pb::BatchFacts cancelled = About(batch);
  cancelled.set_cancelled(true);
  cancelled.set_halted(is_halted);
  rig.Say(Channel::kFacts, Facts(cancelled), 1);
  rig.Sync();
}

// Three batches end in the order 2, 1, 3. Their results have about 4, 8 and 5 KB. Forgets what was
// sent.
inline void RunThree(Rig& rig) {
  rig.Join();
  GiveRoom(rig, kAll);
  RunBatch(rig, 2, 2000);
  RunBatch(rig, 1, 4000);
  RunBatch(rig, 3, 2500);
  rig.Sent();
}

inline std::vector<pb::ReadReply> ReadBatch(Rig& rig, uint32_t batch) {
  rig.Replies();
  rig.Say(Channel::kFacts, Read(0, 0, 0, batch), 20);
  return rig.Replies();
}

}  // namespace fanmill

#endif  // FANMILL_TESTS_SINK_ENDED_BATCHES_H_
