// HeldPieces: the index of the store. It knows which batches hold which pieces, and which rows of
// the ledger have them. A piece stays as long as it has a hold. A hold stays until the results of
// its batch are deleted, or until it is no longer needed and Evict takes it. Snapshots decides on
// the holds of snapshots. R178, R180, R187
//
// A name proves nothing, because a person can guess the bytes. A person's hold is therefore only a
// *claim* until that person has sent each of its pieces, or may read it anyway. A claim keeps its
// pieces, but opens them to no reader. R298
#ifndef FANMILL_SINK_HELD_PIECES_H_
#define FANMILL_SINK_HELD_PIECES_H_

#include <array>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/functional/function_ref.h"
#include "lib/core/message.h"
#include "proto/records.pb.h"
#include "sink/batches.h"

namespace fanmill {

class HeldPieces {
 public:
  struct Entry {
    uint64_t row = 0;  // 0: the piece has not arrived. Its StoredPiece is in the next row.
    uint32_t bytes = 0;
    uint32_t holds = 0;
    uint32_t input_holds = 0;
    uint32_t common_holds = 0;
    uint32_t returned_by = 0;  // the batch in whose file_bytes it counts
    uint64_t serial = 0;
  };
  // Why a hold is kept. kDelivered and kUnfinished are for returned files.
  enum class Need { kCache, kDelivered, kUnfinished, kRetry, kNeeded };
  // The stored bytes that the unfinished tasks of a batch need.
  struct Inputs {
    uint64_t common = 0;
    uint64_t all = 0;
  };

  explicit HeldPieces(Batches& batches) : batches_(batches) {}

  const Entry* Find(std::string_view name) const;
  // Returns true if the hold exists. Later puts of its task then count for it.
  bool Renew(uint32_t batch, const pb::Hold& hold, const std::string& sender, bool is_claim);
  void AddHold(uint64_t row, uint32_t batch, const pb::Hold& hold, const std::string& sender,
               bool is_claim);
  // Returns true if the person has sent the piece, or if a batch holds it that the person may read.
  bool IsOpenTo(const std::string& person, std::string_view name) const;
  // The person has sent the right bytes. A restart forgets this. REQUIRES: the piece has a hold.
  void OnSentBy(const std::string& person, std::string_view name);
  void AddPiece(const pb::StoredPiece& piece);
  // Evict spares the unfinished hold of this upload until then.
  void ProtectUpload(uint32_t batch, const pb::Unsent& upload, Instant until);

  std::map<uint32_t, Inputs> NeededInputs() const;
  // Returns the stored bytes of a task's own inputs.
  uint64_t InputBytesOf(uint32_t batch, uint64_t task) const;
  // These two take the row of a hold.
  const pb::Hold& HoldIn(uint64_t row) const { return holds_.at(row).hold; }
  uint64_t StoredPiecesOf(uint64_t row) const;

  // Each of these deletes rows of the ledger.
  void DropBatch(uint32_t batch, Outbox& outbox);
  void DropHolds(const std::vector<uint64_t>& rows, Outbox& outbox);
  void DropClaim(uint32_t batch, const pb::Hold& hold, const std::string& person, Outbox& outbox);
  // Drops the oldest holds with this need until `is_enough` returns true. The cache goes before
  // the inputs for a retry.
  void Evict(Need need, Instant now, absl::FunctionRef<bool()> is_enough, Outbox& outbox);
  // Drops the files that the request reports as delivered.
  void DropDelivered(const pb::StoreRequest& request, Outbox& outbox);
  // Drops the holds that the request lists in `dropped`; with a `sender`, only its own. R205, R230
  void DropInputs(const pb::StoreRequest& request, const std::string* sender, Outbox& outbox);
  void DropDamaged(std::string_view name, Outbox& outbox);
  // Drops what a crash has left in the middle of a deletion.
  void DropLeftovers(Outbox& outbox);

  uint64_t bytes() const { return bytes_; }
  uint64_t input_bytes() const { return input_bytes_; }
  uint64_t index_bytes() const { return index_bytes_; }  // of the holds in memory, about
  size_t holds() const { return holds_.size(); }

 private:
  using Name = std::array<char, kPieceNameBytes>;
  // The batch, the task, a hash of the names, and the row.
  using Key = std::tuple<uint32_t, uint64_t, uint64_t, uint64_t>;
  struct Held {
    uint32_t batch;
    pb::Hold hold;
    uint64_t renewal;
    std::string sender;  // Unless it is a claim: empty after a restart, or if several have sent it.
    bool is_claim;
    Instant protected_until{};
  };

  static Name NameOf(std::string_view name);
  // Returns 0 if there is no such hold. A claim must also have this sender.
  uint64_t RowOf(uint32_t batch, const pb::Hold& hold, const std::string& sender,
                 bool is_claim) const;
  std::vector<uint64_t> RowsOf(uint32_t batch, uint64_t task) const;
  Need NeedOf(const Held& held) const;
  void EvictUnfinished(Instant now, absl::FunctionRef<bool()> is_enough);
  void FindOwners();
  void DropHold(uint64_t row);
  void DropBytes(Entry& entry);
  void Count(const Entry& entry, int sign);
  void Forget(Outbox& outbox);

  Batches& batches_;
  absl::btree_map<Name, Entry> pieces_;
  absl::btree_map<uint64_t, Held> holds_;  // by row
  absl::btree_set<Key> keys_;
  // The serial of a piece with the row of each hold that is no claim, and with each of its senders.
  absl::btree_set<std::pair<uint64_t, uint64_t>> holders_;
  absl::btree_set<std::pair<uint64_t, std::string>> senders_;
  uint64_t serials_ = 0;
  // The holds that Evict may take.
  absl::btree_set<uint64_t> input_rows_;
  absl::btree_set<uint64_t> delivered_rows_;
  absl::btree_set<uint64_t> upload_rows_;  // No result is known to need them.
  uint64_t renewals_ = 0;
  uint64_t bytes_ = 0;
  uint64_t input_bytes_ = 0;
  uint64_t index_bytes_ = 0;
  std::vector<uint64_t> dropped_holds_;  // rows that Forget deletes
  std::vector<uint64_t> dropped_pieces_;
};

}  // namespace fanmill

#endif  // FANMILL_SINK_HELD_PIECES_H_
