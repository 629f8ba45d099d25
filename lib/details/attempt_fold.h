// AttemptFold: when, where and how long the attempts of a batch ran: all of BatchDetails except the
// summary and the failures. It works on spans, so a chunk of no-op tasks costs no step for each
// task. R142
#ifndef FANMILL_LIB_DETAILS_ATTEMPT_FOLD_H_
#define FANMILL_LIB_DETAILS_ATTEMPT_FOLD_H_

#include <cstdint>
#include <deque>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/core/sketch.h"
#include "proto/details.pb.h"

namespace fanmill {

namespace pb = ::fanmill::v1;

// As pb::Attempt. Its tasks have consecutive numbers and serials.
struct AttemptSpan {
  uint64_t serial = 0;
  uint64_t task = 0;
  uint32_t tasks = 1;
  uint32_t worker = 0;
  uint32_t slot = 0;
  uint64_t start_us = 0;
  uint64_t run_us = 0;
  uint64_t cost_us = 0;
  pb::Status status = pb::OK;
  pb::Attempt::Fate fate = pb::Attempt::SUCCEEDED;
};

class AttemptFold {
 public:
  // Adds attempts that succeeded, or one that failed, and returns the serial of the first one. The
  // fold sets `serial` and `fate`. `attempt`: the attempt number of each task.
  uint64_t Add(AttemptSpan span, uint32_t attempt, const pb::ResultChunk& chunk);
  // A failed attempt has become the end of its task. Uses `serial`, `worker`, `run_us`, `cost_us`.
  void EndTask(const AttemptSpan& failed);

  // Writes LIVE or ALL. Spans stay whole, also with `every_attempt`: SplitSpans finishes a reply.
  void Pack(pb::DetailsRequest::Extent extent, pb::BatchDetails& details) const;
  void Load(const pb::BatchDetails& details);  // accepts any input

 private:
  struct Worker {
    pb::WorkerDetails counts;  // with the films, without the sketches
    Sketch ok_us;
    Sketch ratio;
  };

  Worker& WorkerOf(uint32_t number);
  void AddSuccess(const AttemptSpan& span, Worker& worker);
  void AddToFilm(const AttemptSpan& span, Worker& worker);
  void DoubleFilmStep();
  void Keep(const AttemptSpan& span);

  uint64_t attempts_ = 0;  // so far
  std::deque<AttemptSpan> spans_;
  std::map<uint32_t, Worker> workers_;
  uint64_t origin_unix_us_ = 0;
  uint64_t last_start_us_ = 0;
  uint64_t ok_after_retry_ = 0;
  uint64_t film_step_us_ = 125;
  Sketch ok_us_;
  Sketch failed_us_;
  bool has_costs_ = false;
  pb::DeclaredCosts costs_;  // only the sums
  Sketch ratio_;
  std::map<std::pair<uint32_t, uint32_t>, uint64_t> cells_;
  std::vector<AttemptSpan> longest_;
  std::vector<AttemptSpan> last_;
  std::vector<AttemptSpan> underestimated_;
};

// Makes packed details fit their definition: with `every_attempt` one entry for each attempt, else
// only the newest spans.
void SplitSpans(pb::BatchDetails& details);

}  // namespace fanmill

#endif  // FANMILL_LIB_DETAILS_ATTEMPT_FOLD_H_
