// Decides which batch gets the next chunk on a lane: the one that has had the least of the lane's
// time. Batches therefore share a worker equally, however long their tasks are. R94
#ifndef FANMILL_VENTILATOR_SCHEDULE_TURNS_H_
#define FANMILL_VENTILATOR_SCHEDULE_TURNS_H_

#include <algorithm>
#include <tuple>
#include <vector>

#include "ventilator/batch/batch.h"
#include "ventilator/lanes/lane.h"

namespace fanmill::ventilator {

// Sorts the batches that want the lane by their turns. Among equals, the longest wait comes first.
inline void SortByTurn(const Lane& lane, std::vector<Batch*>& batches) {
  std::ranges::sort(batches, {}, [&lane](const Batch* batch) {
    return std::tuple(lane.windows.LeadNs(batch->id), batch->last_turn, batch->id);
  });
}

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_SCHEDULE_TURNS_H_
