// Copies: the tasks of one batch that may run in two places, because a worker may still run a task
// that the ventilator has taken from it. Decides which copy stops (R149), and when the sink may
// close the batch (R148). A batch without such a loss pays nothing for this.
#ifndef FANMILL_VENTILATOR_BATCH_COPIES_H_
#define FANMILL_VENTILATOR_BATCH_COPIES_H_

#include <cstdint>
#include <map>
#include <string>

#include "lib/core/instant.h"
#include "lib/core/range_set.h"

namespace fanmill::ventilator {

class Copies {
 public:
  // The latest copies of at most this many tasks are known. An unknown one stops no other copy.
  static constexpr size_t kLatestMax = 65536;

  enum class Stage : uint8_t {
    kNone,      // no copy runs on a reachable worker, so the sink may close the batch
    kPossible,  // some tasks have not ended yet
    kChecking,  // all tasks have ended, and the workers were asked what they still run
  };

  // Notes that a worker may run the tasks [begin, end), although no chunk holds them.
  void Suspect(uint64_t begin, uint64_t end);
  // Notes an attempt that was handed out, or that a worker reports as running since `at`.
  void Note(uint64_t task, uint64_t chunk, Instant at);
  // Notes a further attempt that was handed out, and its result.
  void OnSent(uint64_t task, uint64_t chunk, Instant at);
  void OnResult(uint64_t task, uint64_t chunk);
  // Returns true, once, if this is the last copy that was sent, and it has had no result. R281
  bool TakeUnanswered(uint64_t task, uint64_t chunk);
  // Notes that a process has had this attempt. An attempt that cannot start replaces no other.
  void OnBegun(uint64_t task, uint64_t chunk);
  // Returns the chunk of a begun copy that was handed out after this attempt had started, or 0.
  uint64_t ReplacedBy(uint64_t task, uint64_t chunk, Instant started) const;

  const RangeSet& suspects() const { return suspects_; }
  Stage stage() const { return stage_; }
  void set_stage(Stage stage) { stage_ = stage; }

  // Returns true if the request with this sequence has to keep the batch open at the sink.
  bool OnRequest(uint64_t sequence);
  void OnReply(uint64_t sequence);
  // Returns true while the sink might close the batch beside a new copy. No task may start then.
  bool AwaitsSink() const { return stage_ != Stage::kNone && !is_kept_open_; }

 private:
  struct Copy {
    uint64_t chunk = 0;
    Instant at;
  };
  struct Latest {
    Copy noted;
    Copy begun;
    uint64_t unanswered = 0;  // the chunk of the last copy that was sent, until its result
  };

  RangeSet suspects_;
  std::map<uint64_t, Latest> latest_;  // by task
  Stage stage_ = Stage::kNone;
  uint64_t first_request_ = 0;  // that keeps the batch open; 0: none was sent
  bool is_kept_open_ = false;
};

// Returns the warning about these tasks, which are given by their numbers. R281
std::string LateCopiesText(const RangeSet& numbers);

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_BATCH_COPIES_H_
