// Outflow: the sending end of a flow. It keeps few bytes on their way, cuts large messages into
// slices, and lets its tracks take turns. Its timer sends only marks. R246, R247
//
// It repeats a slice if a credit shows its loss. A small message travels whole, and may be lost
// with its connection. Once Has returns false for it, it has either arrived or never will.
#ifndef FANMILL_LIB_CORE_FLOW_OUTFLOW_H_
#define FANMILL_LIB_CORE_FLOW_OUTFLOW_H_

#include <cstdint>
#include <deque>
#include <list>
#include <map>
#include <memory>

#include "lib/core/flow/credit_window.h"
#include "lib/core/message.h"
#include "lib/core/wire.h"

namespace fanmill {

// A flow has at most this many frames on their way. libzmq frees the room of sent messages only
// after half of a socket's queue, so that queue needs more than twice as much.
inline constexpr size_t kFlowFramesMax = 400;
inline constexpr size_t kFactsFlowFramesMax = 56;
// A sender replaces its socket after so many leases without progress. The kernel ends a dead
// connection sooner.
inline constexpr int kStallLeases = 3;
// The path counts as dead if the new socket stalls too.
inline constexpr int kDeadPathLeases = 2 * kStallLeases;

class Outflow {
 public:
  struct Label {
    uint64_t tag = 0;        // for Has and Withdraw; several messages may share it
    uint64_t track = 0;      // The messages of a track leave in their order.
    bool is_sliced = false;  // even if it is small, so that a credit proves its arrival
  };

  // `id` is random.
  Outflow(PeerId to, uint64_t id) : to_(to), id_(id) {}
  Outflow(const Outflow&) = delete;

  void Add(Instant now, Wire message, Label label);
  // Sends as much as the window allows, and a mark if one is due. Call it after each other change.
  void Send(Instant now, const Identity& self, Outbox& outbox);
  // Returns false if the credit belongs to another flow.
  bool OnCredit(Instant now, const pb::Credit& credit);
  // Sends no more of these messages.
  void Withdraw(uint64_t tag);
  // The receiver has restarted, so all unconfirmed messages begin again.
  void Restart(Instant now);
  // This process, or the way of the credits, has stood still until now.
  void ForgiveStall(Instant now);

  // Returns true while such a message waits or is on its way.
  bool Has(uint64_t tag) const { return open_.contains(tag); }
  size_t open() const { return open_.size(); }
  bool HasUnsent() const { return !turns_.empty(); }
  uint64_t UnsentBytes(uint64_t track) const;
  size_t UnsentMessages(uint64_t track) const;
  // Returns when an idle link would have brought this credit, or kNever if it confirms no bytes.
  // Call this and the next function before OnCredit.
  Instant DueAt(const pb::Credit& credit) const;
  // Returns all tracks with unconfirmed messages, and the bytes of each that the credit confirms.
  std::map<uint64_t, uint64_t> BytesByTrack(const pb::Credit& credit) const;
  // Returns since when the flow has asked in vain for progress, or kNever.
  Instant stalled_since() const { return stalled_since_; }
  bool is_told_to_wait() const { return waits_since_ != kNever; }
  uint64_t confirmed_bytes() const { return confirmed_bytes_; }
  const CreditWindow& window() const { return window_; }
  Instant NextDeadline() const;

 private:
  struct Item;
  using Items = std::multimap<uint64_t, std::shared_ptr<Item>>;  // by tag
  struct Item {
    Wire message;
    Label label;
    uint64_t size;  // 0: withdrawn
    uint64_t offset = 0;
    bool is_begun = false;       // A slice of it has left.
    Items::iterator place = {};  // in open_, unless it is withdrawn or confirmed
  };
  struct Track {
    std::list<std::shared_ptr<Item>> unsent;
    uint64_t bytes = 0;
  };
  // A frame that no credit has answered yet.
  struct Flight {
    uint64_t sequence;
    uint64_t number;             // of a slice; otherwise 0
    std::shared_ptr<Item> item;  // null: a mark
    uint64_t offset;
    uint64_t bytes;
    CreditWindow::Sample sample;
  };
  using Tracks = std::map<uint64_t, Track>;

  Tracks::iterator NextTurn();
  bool MaySendLarge(const Item& item) const;
  void SendFrom(Instant now, const Identity& self, Track& track, Outbox& outbox);
  pb::Envelope NewSlice(Instant now, const Identity& self);
  void Launch(Instant now, uint64_t number, std::shared_ptr<Item> item, uint64_t bytes);
  void Confirm(const Flight& flight);
  void GoBack(bool with_whole_messages);
  size_t FramesMax() const;

  PeerId to_;
  uint64_t id_;
  CreditWindow window_;
  Items open_;
  Tracks turns_;  // Only tracks with unsent messages have an entry.
  uint64_t last_turn_ = 0;
  std::deque<Flight> flights_;
  uint64_t flying_bytes_ = 0;
  uint64_t sequence_ = 0;
  uint64_t numbered_ = 0;
  pb::Credit newest_;
  uint64_t asked_sequence_ = 0;  // of the last slice or mark
  uint64_t unasked_bytes_ = 0;   // sent since then
  uint64_t confirmed_bytes_ = 0;
  Instant asked_at_{};   // or when the flow became busy
  Instant active_at_{};  // the last credit, or the start
  Instant stalled_since_ = kNever;
  Instant waits_since_ = kNever;
  bool has_turn_ = false;  // It has waited, and has completed no large message since. R248
  std::shared_ptr<Item> item_of_turn_;  // null: no large message has used that turn yet
};

}  // namespace fanmill

#endif  // FANMILL_LIB_CORE_FLOW_OUTFLOW_H_
