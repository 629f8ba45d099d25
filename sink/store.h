// Store: replies to the requests for pieces of files. It keeps the pieces as rows of the ledger, so
// they share its commits, its checksums and its space. It checks the hashes only of the pieces
// that a person sends. Admission decides whether there is room. R178 to R180, R292, R298
#ifndef FANMILL_SINK_STORE_H_
#define FANMILL_SINK_STORE_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "lib/core/wire.h"
#include "sink/commit.h"
#include "sink/held_pieces.h"
#include "sink/scene.h"
#include "sink/sender.h"
#include "sink/snapshots.h"

namespace fanmill {

class Store {
 public:
  using Scene = LedgerScene;

  // `has_own_name` is as in LedgerOptions.
  Store(Batches& batches, Commit& commit, std::function<bool(const pb::Piece&)> has_own_name)
      : batches_(batches),
        commit_(commit),
        has_own_name_(std::move(has_own_name)),
        held_(batches) {}

  // Reads the index of an earlier start. The store takes no request until it has all of it.
  void Load(uint64_t from, Outbox& outbox);
  bool is_loaded() const { return load_token_ == 0; }
  // Returns the last request for the files of each batch. It may omit old ones.
  const std::map<uint32_t, Instant>& fetched_at() const { return fetched_at_; }
  // Returns false if the rows are for another part.
  bool OnRows(const JournalRows& rows, const Scene& scene);

  // Returns true, and replies, if the request of this sender must have no effect. R230
  bool Declines(PeerId from, const Wire& wire, const Scene& scene) const;
  // Returns the kind and the bytes of the pieces that a request would add.
  pb::Unsent WantedBy(const pb::StoreRequest& request) const;
  // Protects the upload of this put from eviction, until Ask refuses it.
  // REQUIRES: the request has a piece.
  void OnPut(const pb::StoreRequest& request, Instant now);
  // `room` has the reply's fields about space. With `no_room`, the store takes no piece.
  void Ask(PeerId from, const Sender& sender, const pb::StoreRequest& request, pb::StoreReply room,
           const Scene& scene);
  void OnDurable(const Scene& scene);

  // Stops when `is_enough` returns true for the bytes that it has freed.
  void Evict(HeldPieces::Need need, absl::FunctionRef<bool(uint64_t)> is_enough,
             const Scene& scene);
  void DropBatch(uint32_t batch, Outbox& outbox);

  const HeldPieces& held() const { return held_; }
  uint64_t TakeDamaged() { return std::exchange(damaged_, 0); }

 private:
  struct Reply {
    PeerId to;
    pb::StoreReply reply;
    uint64_t row = 0;  // It is sent when this row is durable.
  };
  struct Get {
    Reply reply;
    std::string names;
    std::string person;  // Only the pieces that are open to this person count; empty: all do.
    int unread = 0;
  };
  struct Read {
    uint64_t get;
    int piece;
    uint64_t row;
  };

  void OnIndex(const JournalRows& rows, const Scene& scene);
  bool TakesNoMore(const Batch* batch, const pb::StoreRequest& request) const;
  bool Lacks(const Sender& sender, std::string_view name) const;
  bool IsClaim(const Sender& sender, const pb::Hold& hold) const;
  void Hold(const Sender& sender, const pb::StoreRequest& request, Reply& reply,
            const Scene& scene);
  void Put(const Sender& sender, const pb::StoreRequest& request, const Scene& scene);
  void StartGets(const Scene& scene);
  void OnPiece(const Read& read, const JournalRows& rows, const Scene& scene);
  uint64_t AskJournal(uint32_t batch, uint64_t from, uint64_t bytes, Outbox& outbox);
  static void Send(Reply reply, const Scene& scene);

  Batches& batches_;
  Commit& commit_;
  const std::function<bool(const pb::Piece&)> has_own_name_;
  HeldPieces held_;
  Snapshots snapshots_{batches_, held_};
  // The rows and the batches of their holds, until all pieces are known.
  std::vector<std::pair<uint64_t, uint32_t>> loaded_snapshots_;
  std::deque<Reply> undurable_;
  std::deque<Get> waiting_gets_;
  std::map<uint64_t, Get> gets_;             // whose pieces are being read
  std::map<uint64_t, Read> reads_;           // by token
  uint64_t last_token_ = uint64_t{1} << 63;  // The readers of results count from 1.
  uint64_t load_token_ = 0;
  uint64_t damaged_ = 0;
  // After a search that has found too little, the next one with that need waits until this time.
  std::map<HeldPieces::Need, Instant> next_search_;
  std::map<uint32_t, Instant> fetched_at_;
};

inline bool ReadsFiles(const pb::StoreRequest& request) {
  return !request.get().empty() || request.has_snapshots();
}

}  // namespace fanmill

#endif  // FANMILL_SINK_STORE_H_
