// Batches that run and end on a Rig, and a journal with little room for them.
#ifndef FANMILL_TESTS_SINK_ENDED_BATCHES_H_
#define FANMILL_TESTS_SINK_ENDED_BATCHES_H_

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/str_join.h"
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

// Returns the batches that were dropped since the last call, in that order.
inline std::vector<std::string> TakeDropped(Rig& rig) {
  std::vector<std::string> dropped = rig.Sent();
  std::erase_if(dropped, [](const std::string& line) { return !line.starts_with("forget "); });
  return dropped;
}

// A client reads one result of the batch, and asks for no more.
inline pb::ReadReply BeginToRead(Rig& rig, uint32_t batch, uint64_t connection) {
  rig.Replies();
  rig.Say(Channel::kFacts, Read(0, 0, 1, batch), connection);
  const std::vector<pb::ReadReply> replies = rig.Replies();
  EXPECT_EQ(replies.size(), 1u);
  return replies.at(0);
}

// Returns the reply as a line of Sent().
inline std::string Prune(Rig& rig, uint32_t batch) {
  rig.Sent();
  pb::Envelope prune = FromClient();
  prune.mutable_prune_request()->set_batch(batch);
  prune.mutable_prune_request()->set_request(5);
  rig.Say(Channel::kFacts, prune, 20);
  return absl::StrJoin(rig.Sent(), "; ");
}

}  // namespace fanmill

#endif  // FANMILL_TESTS_SINK_ENDED_BATCHES_H_
