// StateView: ClusterState, the whole of what everybody should know, and its version. A version is
// never used twice, not even over restarts, so that peers need only compare. R12
#ifndef FANMILL_CONTROLLER_STATE_VIEW_H_
#define FANMILL_CONTROLLER_STATE_VIEW_H_

#include <algorithm>
#include <cstdint>
#include <map>
#include <vector>

#include "controller/batch/batch_life.h"
#include "controller/batch/reports.h"
#include "controller/batch/start_queue.h"
#include "controller/membership.h"
#include "controller/shutdown/wishes.h"
#include "controller/shutdown/worker_wishes.h"
#include "lib/core/epoch.h"

namespace fanmill::control {

pb::BatchState StateOf(const Batch& batch, Instant now);

class StateView {
 public:
  explicit StateView(uint64_t epoch)
      : first_version_((StartsOf(epoch) << 32) + FirstCountOf(epoch, 32) + 1) {}

  // To be called with every change of what the state is made of.
  void Changed() { ++version_; }
  uint64_t version() const { return version_; }
  bool IsOfEarlierController(uint64_t version) const {
    return version != 0 && (version < first_version_ || version > version_);
  }
  // R17: ended batches are heard of too.
  void HearOf(uint32_t batch) {
    if (batch <= batches_through_) return;
    batches_through_ = batch;
    Changed();
  }
  // Kept apart: what only the sink told of is no batch that this controller let go of. R69
  // False: it is no news.
  bool HearOfLedger(uint32_t batch) {
    if (batch <= std::max(batches_through_, ledger_through_)) return false;
    ledger_through_ = batch;
    Changed();
    return true;
  }
  // Returns true if a ventilator has listed all its batches since this start.
  bool knows_all_batches() const { return knows_all_batches_; }
  void SetKnowsAllBatches() {
    if (!knows_all_batches_ && built_.has_may_run()) Changed();
    knows_all_batches_ = true;
  }

  // Good until the next call. Built once per version; only the ages are filled in anew.
  const pb::ClusterState& State(Instant now, const Membership& members, const Wishes& wishes,
                                const WorkerWishes& worker_wishes,
                                const std::map<uint32_t, Batch>& batches, const StartQueue& queue,
                                const Reports& reports);
  // These batches were cancelled before their start, and ended while the ventilator was silent.
  void SetMissedCancels(std::vector<uint32_t> batches) {
    if (batches != missed_cancels_) Changed();
    missed_cancels_ = std::move(batches);
  }

 private:
  struct Ages {
    Instant start;
    Instant end;
  };
  void Build(const Membership& members, const Wishes& wishes, const WorkerWishes& worker_wishes,
             const std::map<uint32_t, Batch>& batches, const StartQueue& queue,
             const Reports& reports);

  uint64_t first_version_;
  uint64_t version_ = first_version_;
  uint32_t batches_through_ = 0;
  uint32_t ledger_through_ = 0;
  bool knows_all_batches_ = false;
  std::vector<uint32_t> missed_cancels_;
  pb::ClusterState built_;  // of version built_.version()
  std::vector<Ages> ages_;  // by index of built_.batches
};

}  // namespace fanmill::control

#endif  // FANMILL_CONTROLLER_STATE_VIEW_H_
