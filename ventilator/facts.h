// Facts: the ventilator's side of the reconciliation with the sink. Level-triggered: every request
// says all that is wanted, and asks for what cannot be known otherwise; replies may be lost, late
// or repeated. After a restart it first reads what is done, page by page (R56, R75).
#ifndef FANMILL_VENTILATOR_FACTS_H_
#define FANMILL_VENTILATOR_FACTS_H_

#include <functional>
#include <map>

#include "ventilator/intake/stored_values.h"
#include "ventilator/lanes/lanes.h"
#include "ventilator/mill.h"
#include "ventilator/order/earlier_batches.h"

namespace fanmill::ventilator {

// For each batch. The sink has to process a request faster than the ventilator repeats it. R72
inline constexpr int kFinalisePerRequestMax = 4096;
static_assert(kFinalisePerRequestMax < kFinalisingMax, "cancelled tasks must not stop their batch");
// One request asks about so many batches that have not started. Thousands of them may wait. R75
inline constexpr int kUnstartedAskedMax = 1024;

class Facts {
 public:
  Facts(Mill& mill, Lanes& lanes, EarlierBatches& earlier, const StoredValues& stored)
      : mill_(mill), lanes_(lanes), earlier_(earlier), stored_(stored) {}

  // The manifest was read: these batches must be asked for before a lane is granted.
  void AskAll();
  bool AllAnswered() const { return was_answered_ || asking_from_.empty(); }  // R56
  // Returns true while the sink has to answer for the batch. The batch has to stay active.
  bool IsAsking(const Batch& batch) const { return asking_from_.contains(batch.id); }
  // What an older sink said counts no more: it may have been lost since. R110
  bool IsOld(uint64_t sink_epoch) const { return sink_epoch < sink_epoch_; }
  void Acked(uint64_t ledger_sequence) { acked_ = std::max(acked_, ledger_sequence); }
  void Forget(uint32_t batch) { asking_from_.erase(batch); }  // closed: all is known
  // The sink's endpoints or epoch may have changed.
  void OnState(Instant now, Outbox& outbox);
  // Returns true once the present sink has confirmed the present list of shared batches. R297
  bool SinkKnowsShared() const { return shared_from_ == 0 && !mill_.shared_news; }
  // The batches that the sink says are closed are for the caller to close.
  std::vector<pb::BatchClosed> OnReply(Instant now, const pb::FactsReply& reply, Outbox& outbox);
  void OpenBatch(uint32_t batch, Outbox& outbox) const;  // the Guide's first message "0"

  void NoteNews(Instant now);  // after every step: ask sooner when the sink should hear something
  void Tick(Instant now, Outbox& outbox);
  Instant NextDeadline() const;
  void Excuse(Duration pause) { heard_ = After(heard_, pause); }

 private:
  void Connect(Outbox& outbox) const;
  void Request(Instant now, Outbox& outbox);
  bool Wants(const Batch& batch) const;
  void Fill(Instant now, Batch& batch, int64_t& budget, pb::BatchFacts& facts) const;
  void Learn(Instant now, Batch& batch, const pb::KnownFacts& known, uint64_t all_from);
  void DoAgain(Batch& batch, const RangeSet& tasks);
  Duration Every() const;

  Mill& mill_;
  Lanes& lanes_;
  EarlierBatches& earlier_;
  const StoredValues& stored_;
  pb::Endpoints sink_;
  uint64_t sink_epoch_ = 0;
  std::map<uint32_t, uint64_t> asking_from_;  // batch -> where the next page begins; R75
  bool was_answered_ = false;                 // for every batch, after the restart
  bool has_unasked_ = false;                  // the last request had no room for some batches
  uint64_t pages_since_ = 0;                  // later requests are answered by these pages
  uint64_t acked_ = 0;                        // by this sink, at least through this row
  uint64_t sequence_ = 0;
  // Each request from this one on has the shared batches, until one gets its reply; 0: one has.
  uint64_t shared_from_ = 1;
  bool is_shared_urgent_ = false;  // That list does not wait for a request about a batch.
  Instant due_ = kNever;
  Instant asked_{};
  Instant heard_ = kNever;
  Duration news_gap_{0};
  Duration soon_{0};  // how soon the next repetition is due while the sink owes something
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_FACTS_H_
