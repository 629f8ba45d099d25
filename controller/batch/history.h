// History: the ended batches of each owner, and the sums of their work for each day. It outlives
// the reports. R233, R235
#ifndef FANMILL_CONTROLLER_BATCH_HISTORY_H_
#define FANMILL_CONTROLLER_BATCH_HISTORY_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "lib/core/local.h"
#include "lib/core/range_set.h"
#include "proto/records.pb.h"

namespace fanmill::control {

class History {
 public:
  struct Limits {
    size_t owners;  // The batches of further owners count as those without an owner.
    size_t ranges;  // Above this, the batches with the lowest numbers lose their owners.
    size_t sums;    // Above this, the oldest days are deleted.
  };
  explicit History(Limits limits) : limits_(limits) {}

  // Call this once for each batch, when its final report is durable or recovered.
  void Add(const pb::BatchReport& report);

  // Returns an empty name if the owner is unknown.
  std::string OwnerOf(uint32_t batch) const;
  // Returns 0 if the owner has no ended batch.
  uint32_t NewestOf(const std::string& owner) const;
  void ListOwners(pb::OldBatches& old) const;
  // Returns one sum for each owner with a batch that ended on one of these days.
  pb::History UsageOf(const pb::Days& days) const;

  // Returns the number of ranges that would take about as much space as the result of Save.
  size_t weight() const;
  pb::History Save();
  // Replaces the sums. `covered` has the batches that had ended at the time of Save.
  void Load(const pb::History& saved, const RangeSet& covered);

 private:
  void AddRange(const std::string& owner, uint64_t begin, uint64_t end);

  const Limits limits_;
  std::map<std::string, RangeSet> batches_;  // by owner
  size_t ranges_ = 0;
  std::map<std::pair<uint32_t, std::string>, pb::UsageSum> sums_;  // by day and owner
  uint32_t first_day_ = 0;
  // The batches since the last Save, with their owners. A report can precede a saved row that does
  // not cover it, because it counts only when it is durable. Load has to keep such a batch.
  std::map<uint32_t, std::pair<std::string, pb::UsageSum>> unsaved_;
};

}  // namespace fanmill::control

#endif  // FANMILL_CONTROLLER_BATCH_HISTORY_H_
