// SinkRoom: counts the sink's space, decides what fits, and chooses the batches whose results go.
// It deletes nothing and sends nothing. R65, R68, R180, R188
#ifndef FANMILL_SINK_ROOM_H_
#define FANMILL_SINK_ROOM_H_

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "sink/batches.h"
#include "sink/commit.h"
#include "sink/held_pieces.h"
#include "sink/share.h"

namespace fanmill {

// R65: of the most it had this part, up to so much, is kept for results that are under way.
inline constexpr uint64_t kReserveRoomPart = 16;
inline constexpr uint64_t kReserveRoomBytesMax = 64 << 20;
inline constexpr char kSinkWritesText[] = "the sink is waiting for its disk to write results";

struct RoomOptions {
  uint64_t memory_bytes = 256 << 20;  // of rows that wait to be durable
  std::string folder;                 // that holds the results, for messages
  uint64_t disk_bytes = 0;            // the operator's limit for results; 0: none
  // Replaces the message that results fill their disk.
  std::string full_text;
};

class SinkRoom {
 public:
  // All arguments outlive it. It adds its warnings to `notices`.
  SinkRoom(const RoomOptions& options, const Batches& batches, const Commit& commit,
           const HeldPieces& held, std::vector<std::string>& notices)
      : options_(options), batches_(batches), commit_(commit), held_(held), notices_(notices) {}

  void OnReport(const JournalRoom& room);
  // Call it before writing the record of the deletion.
  void OnRowsDeleted(uint64_t bytes);
  // Call it after the store has added or deleted pieces.
  void OnPiecesChanged(uint64_t bytes_before);
  void OnInputsDropped(uint32_t batch);  // R205

  LastShare& share() { return share_; }
  void CountShare() { share_.Count(batches_, std::min(space_max_, SpaceBytes())); }
  // Returns true if the batch pauses, so that other owners keep some space. R231
  bool Yields(const Batch& batch) const;
  // Returns true if at least the large batches have to pause.
  bool IsShort() const { return ReportedBytes() == 0 || Lack(FloorBytes(true)) > 0; }

  uint64_t ReserveBytes() const;
  uint64_t ReportedBytes() const;  // for the ventilator
  // Returns the free space above the reserve, or nullopt before the journal's first report. R65
  std::optional<uint64_t> UsableBytes() const;
  // Returns the bytes that have to be deleted before so many are free.
  uint64_t Lack(uint64_t wanted) const { return wanted - std::min(wanted, journal_room_); }
  bool LacksMemoryAlone() const { return FreeBytes() < journal_room_; }

  // These return how many bytes should be free.
  uint64_t WantedForRow(uint64_t bytes) const;
  // Parts can arrive much faster than the journal reports, so the waiting ones count too.
  uint64_t WantedForPart(uint64_t bytes) const;
  uint64_t WantedForTasks() const { return std::max({lacked_, FloorBytes(false), uint64_t{1}}); }
  uint64_t WantedForTasks(const Batch& batch) const;
  uint64_t WantedForUpload(uint32_t batch, const pb::Unsent& unsent) const;

  // Returns true if the row fits. Otherwise ReportedBytes is 0 until it would.
  bool TakesRow(uint64_t bytes);
  bool HasMemoryFor(uint64_t bytes) const { return FreeBytes() >= bytes; }
  uint64_t InputBytesMax() const { return SpaceBytes() / 2; }
  // Returns that limit for this upload. A task's small upload may exceed it a little.
  uint64_t InputBytesMax(const pb::Unsent& unsent) const;
  // Returns true, and sets the reply's `no_room` and `shortage`, if waiting cannot help.
  bool RefusesForGood(Instant now, uint32_t batch, const pb::Unsent& unsent, pb::StoreReply& reply);
  // Replaces the reply's refusal if only the sender could end its wait, by reading results.
  void RefuseBehindUnread(Instant now, uint32_t batch, const pb::Unsent& unsent,
                          pb::StoreReply& reply);
  // Returns true if the unused rows of the batch have half of the space that it can get. R189
  bool HasMuchUnused(const Batch& batch) const;

  // Returns those of the batches whose results have to go until `wanted` bytes are free, or none if
  // all are too few. REQUIRES: `order` has ended batches that were read, in the order of the ends.
  std::vector<uint32_t> ToDelete(uint64_t wanted, std::vector<const Batch*> order) const;

  // Returns the reason if the sink can never store an output of this size, or "".
  std::string WhyNoOutputOf(uint64_t bytes) const;
  std::string WhyFull() const;
  std::string WhyNoBatch() const;
  std::string WhyNoInputs(Instant now, uint32_t batch);

 private:
  // Returns the free space below which a batch starts no tasks.
  uint64_t FloorBytes(bool leaves_share) const;
  uint64_t FreeBytes() const;
  uint64_t SpaceBytes() const;  // free or used
  uint64_t ReturnedBytesMax() const;
  void OnFreed(uint64_t bytes);
  void CountInputs(Instant now);
  void WarnIfNearlyFull(uint64_t used);
  bool HasLimit() const { return options_.disk_bytes > 0; }
  std::string FolderText() const;
  std::string AvailableText() const;

  const RoomOptions& options_;
  const Batches& batches_;
  const Commit& commit_;
  const HeldPieces& held_;
  std::vector<std::string>& notices_;
  LastShare share_;
  uint64_t journal_room_ = UINT64_MAX / 4;  // its last report, with the later deletions and pieces
  uint64_t space_max_ = 0;                  // free or used, by any report
  uint64_t journal_beyond_ = 0;             // for what comes though there is no room
  // A report between a deletion's record and the deletion itself must not shrink the space.
  uint64_t space_min_ = 0;
  uint64_t result_bytes_ = 0;
  uint64_t read_bytes_ = 0;                        // of the batches that a client has read
  uint64_t dropped_bytes_ = 0;                     // freed since the journal last reported its room
  uint64_t dropped_row_ = 0;                       // a report from before it may not contain them
  uint64_t lacked_ = 0;                            // bytes of the row that last found no room
  std::map<uint32_t, HeldPieces::Inputs> inputs_;  // by batch; counting them is slow
  Instant count_inputs_at_{};
  bool has_report_ = false;
  bool told_of_full_ = false;
  bool warned_of_nearly_full_ = false;
};

}  // namespace fanmill

#endif  // FANMILL_SINK_ROOM_H_
