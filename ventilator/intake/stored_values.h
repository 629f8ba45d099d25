// StoredValues: the batches that have rows in the manifest. It decides how long the rows of an
// ended batch stay: as long as the sink has its results, unless the disk gets full. R135
// A live batch with Spec.drops_values loses the rows of its ended tasks. R203
#ifndef FANMILL_VENTILATOR_INTAKE_STORED_VALUES_H_
#define FANMILL_VENTILATOR_INTAKE_STORED_VALUES_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "lib/core/range_set.h"
#include "ventilator/mill.h"
#include "ventilator/order/earlier_batches.h"

namespace fanmill::ventilator {

class StoredValues {
 public:
  explicit StoredValues(Mill& mill) : mill_(mill) {}

  // Counts a row that was written or recovered.
  void OnRow(uint32_t batch, uint64_t row, uint64_t bytes);
  // The controller has the batch's report, so a restart no longer needs its rows.
  void Settle(uint32_t batch);
  void Delete(uint32_t batch, Outbox& outbox);
  // A batch that another one follows keeps its rows, because a restart reads its numbers. R170
  void OnResultsDeleted(const pb::Ranges& batches, const EarlierBatches& earlier, Outbox& outbox);
  // Deletes the values of ended tasks, in each batch that has at least so many bytes of them. R203
  void DeleteSpent(uint64_t bytes_min, Outbox& outbox);
  // Deletes rows of a live batch. REQUIRES: batch.blocks.drops(), or its tasks are Slurm jobs.
  void DeleteRows(const Batch& batch, std::vector<uint64_t> rows, Outbox& outbox);
  // Has no deadline of its own: the heartbeats cause enough ticks.
  void Tick(Instant now, Outbox& outbox);

  bool Has(uint32_t batch) const { return unsettled_.contains(batch) || IsSettled(batch); }
  bool IsSettled(uint32_t batch) const { return settled_.contains(batch); }
  bool HasSettled() const { return !settled_.empty(); }
  // Returns nullopt for an unknown batch. R236
  std::optional<std::string> OwnerOf(uint32_t batch) const;

  // If a checkpoint is due, adds the settled batches to it, and returns the last row that it
  // covers. Returns 0 if none is due.
  uint64_t SaveIfDue(uint64_t durable, pb::ManifestCheckpoint& checkpoint);
  void Load(uint64_t through, const pb::ManifestCheckpoint& checkpoint);

 private:
  struct Rows {
    uint64_t first = 0;
    uint64_t bytes = 0;
    std::map<uint64_t, uint64_t> bytes_of = {};  // by row, if the batch may delete rows
  };

  void AddSettled(uint32_t batch, uint64_t bytes);
  void MakeRoom(Outbox& outbox);

  Mill& mill_;
  std::map<uint32_t, Rows> unsettled_;
  std::map<uint32_t, uint64_t> settled_;    // the bytes of each
  RangeSet settled_ranges_;                 // the same batches
  std::map<uint32_t, std::string> owners_;  // of the same batches
  uint64_t settled_bytes_ = 0;
  RangeSet saved_as_shared_;  // by the last checkpoint
  uint64_t saved_through_ = 0;
  uint64_t unsaved_bytes_ = 0;  // of settled batches whose rows a restart may still read
  Instant check_at_{};
  Instant drop_at_{};
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_INTAKE_STORED_VALUES_H_
