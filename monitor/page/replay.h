// The replay: how long a batch would have taken with one thing changed.
//
// If the details have every attempt, the replay gives the attempts in their order to the slot that
// is free first, with their measured run times. A retry waits for the end of the previous attempt,
// and for its delay. Otherwise the replay spreads the sum of the work over the slots, and adds the
// measured tail.
//
// It assumes that tasks are available from the start, and that their run time does not depend on
// how many of them run at once.
#ifndef FANMILL_MONITOR_PAGE_REPLAY_H_
#define FANMILL_MONITOR_PAGE_REPLAY_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "monitor/page/batch_view.h"

namespace fanmill::page {

enum class Change {
  kNone,
  kTwiceTheSlots,
  kLongestFirst,  // as with true declared costs
  kNoFailures,    // failed attempts take no time
  kEvenWorkers,   // slow workers are as fast as the others
  kWorkersStay,   // no worker leaves or dies
};

// Returns true if the batch ran several tasks to its end, and its elapsed time is known.
bool CanAdvise(const BatchView& batch);

// Returns true if the slots lost much time to a cause that the replay knows nothing of, such as
// late tasks or other batches. It then cannot predict the effect of a change.
bool WasStarved(const BatchView& batch);

// Returns the seconds that the batch takes in the replay. Returns nothing if the slots leave before
// the work is done.
std::optional<double> Replay(const BatchView& batch, Change change);

struct Estimate {
  Change change;
  double seconds;
};

// Returns an estimate for each change that applies to the batch, the shortest first. Returns none
// if the replay without a change misses the measured time by more than 5 %.
std::vector<Estimate> Estimates(const BatchView& batch);

}  // namespace fanmill::page

#endif  // FANMILL_MONITOR_PAGE_REPLAY_H_
