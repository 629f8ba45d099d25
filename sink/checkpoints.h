// Checkpoints: saves the state that the durable rows have built, so that a restart need not read
// them. That state includes the damaged rows, which count for nothing. R106, R111
#ifndef FANMILL_SINK_CHECKPOINTS_H_
#define FANMILL_SINK_CHECKPOINTS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/btree_set.h"
#include "lib/core/machine_clock.h"
#include "sink/checkpoint_pace.h"
#include "sink/deletions.h"
#include "sink/scene.h"
#include "sink/ventilator_epoch.h"

namespace fanmill {

class Checkpoints {
 public:
  Checkpoints(const CheckpointLimits& limits, MachineClock clock, VentilatorEpoch& epoch,
              Deletions& deletions)
      : pace_(limits), clock_(clock), epoch_(epoch), deletions_(deletions) {}

  // Call this for each applied or recovered row.
  void OnRow(uint64_t bytes) { pace_.Passed(bytes); }
  // Returns false if the damage was known.
  bool AddDamaged(uint64_t row) { return damaged_.insert(row).second; }
  size_t damaged() const { return damaged_.size(); }

  // A checkpoint is also due if none since the start covers the row `must_cover`.
  void SaveWhenDue(const LedgerScene& scene, uint64_t must_cover = 0);
  // Loads the piece except for its folds, and returns it. Returns nullopt if it does not parse.
  std::optional<pb::LedgerCheckpoint> Load(const JournalCheckpoint& piece);
  // Returns when the loaded checkpoint was saved, or `now` if that is unknown. R91
  Instant SavedAt(Instant now) const { return clock_.InstantOf(saved_, now); }

 private:
  std::vector<std::string> Save(const LedgerScene& scene) const;

  CheckpointPace pace_;
  MachineClock clock_;
  pb::Moment saved_;
  VentilatorEpoch& epoch_;
  Deletions& deletions_;
  uint64_t saved_through_ = 0;
  uint64_t loaded_bytes_ = 0;
  absl::btree_set<uint64_t> damaged_;
};

}  // namespace fanmill

#endif  // FANMILL_SINK_CHECKPOINTS_H_
