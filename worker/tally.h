// Tally and OwnerTallies add up slots over time, and remember their recent past. The worker learns
// of the start and the end of a batch late, so it needs the sums of earlier moments.
#ifndef FANMILL_WORKER_TALLY_H_
#define FANMILL_WORKER_TALLY_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lib/core/instant.h"

namespace fanmill::worker {

class Tally {
 public:
  static constexpr size_t kStepsMax = 4096;

  explicit Tally(Instant origin);
  // From `now` on it grows by `slots` microseconds each microsecond. Times do not go back.
  void Set(Instant now, uint32_t slots);
  Instant origin() const { return origin_; }
  uint32_t slots() const { return steps_.back().slots; }
  // Slot-microseconds from the origin to `t`: exact within the last kStepsMax changes, evenly
  // spread before them; in any case it never falls as `t` rises.
  int64_t At(Instant t) const;

 private:
  struct Step {
    Instant at;
    int64_t total;
    uint32_t slots;
  };
  Instant origin_;
  std::deque<Step> steps_;  // never empty
};

// OwnerTallies has one tally for the tasks of each owner. R171
class OwnerTallies {
 public:
  // A further owner replaces an owner that holds no slot. If all hold slots, it is not counted.
  static constexpr size_t kOwnersMax = 64;

  struct Reading {
    Instant at;
    std::vector<int64_t> totals;  // by index
  };

  // Returns the index for Release, or nullopt if the owner is not counted.
  std::optional<size_t> Take(Instant now, std::string_view owner, uint32_t slots);
  void Release(Instant now, size_t index, uint32_t slots);

  Reading Read(Instant at) const;
  // Returns the slot-microseconds of each owner from the reading to `end`.
  std::map<std::string, int64_t> Since(const Reading& reading, Instant end) const;

 private:
  struct Owner {
    std::string name;
    Tally tally;
    Instant used;  // when it last took a slot
  };

  std::optional<size_t> FindOrAdd(Instant now, std::string_view owner);

  std::vector<Owner> owners_;
};

}  // namespace fanmill::worker

#endif  // FANMILL_WORKER_TALLY_H_
