// EarlierBatches: the Outcomes of the batches that others follow with Order.after_each. A live
// batch fills them itself. For a batch that has ended, the sink has the ends, and the manifest has
// the numbers. R170
#ifndef FANMILL_VENTILATOR_ORDER_EARLIER_BATCHES_H_
#define FANMILL_VENTILATOR_ORDER_EARLIER_BATCHES_H_

#include <cstdint>
#include <map>
#include <set>

#include "ventilator/batch/outcomes.h"
#include "ventilator/mill.h"

namespace fanmill::ventilator {

inline constexpr int kEndedBatchesAskedMax = 64;  // in one FactsRequest

class EarlierBatches {
 public:
  explicit EarlierBatches(Mill& mill) : mill_(mill) {}

  // Follows the earlier batches of the batches that are new, and reads missing numbers.
  void Settle(Outbox& outbox);
  void OnClosed(Batch& batch, const pb::BatchClosed& closed);
  void OnRows(const JournalRows& rows);

  // Adds the questions about ended batches to the request with this sequence.
  void Ask(uint64_t sequence, pb::FactsRequest& request);
  // Returns true if the next page should be asked for at once.
  bool OnReply(const pb::FactsReply& reply);
  bool IsAsking() const { return !pages_.empty(); }

  bool IsFollowed(uint32_t batch) const { return followed_.contains(batch); }
  bool empty() const { return followed_.empty(); }
  // REQUIRES: the batch has a gate, is not closed, and existed at the last Settle.
  Outcomes& Of(const Batch& follower) {
    return followed_.at(follower.spec.order().after_each()).outcomes;
  }

 private:
  struct Followed {
    explicit Followed(uint32_t batch) : outcomes(batch) {}

    Outcomes outcomes;
    std::set<uint32_t> followers;
  };
  struct Page {
    uint64_t stamp = 0;
    uint64_t from = 0;
    uint64_t first_request = UINT64_MAX;  // Earlier replies answer other questions.
  };

  void Follow(uint32_t earlier, uint32_t follower);
  void Unfollow(uint32_t earlier, uint32_t follower);
  void AskSink(uint32_t batch, uint64_t stamp);
  // Returns true if the batch needs no further page.
  static bool Learn(const pb::KnownFacts& known, Outcomes& outcomes);

  Mill& mill_;
  std::map<uint32_t, Followed> followed_;
  std::map<uint32_t, Page> pages_;  // the batches about which the sink is asked
  std::set<uint32_t> unread_;       // the batches whose numbers are missing
  uint32_t seen_through_ = 0;       // the newest batch that Settle has seen
  uint32_t reading_ = 0;            // the batch whose spec the journal is reading
  uint64_t token_ = 0;              // of that read
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_ORDER_EARLIER_BATCHES_H_
