// Sums up, for each owner, the unfinished batches that a table or a page has no room for.
#ifndef FANMILL_MONITOR_DASHBOARD_QUEUES_H_
#define FANMILL_MONITOR_DASHBOARD_QUEUES_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "proto/fanmill.pb.h"

namespace fanmill::dashboard {

struct Queue {
  std::string owner;
  uint64_t batches = 0;
  uint64_t tasks = 0;
  uint32_t first = UINT32_MAX;  // the lowest and the highest number of its batches
  uint32_t last = 0;
  std::map<v1::WaitKind, uint64_t> by_wait = {};  // WAIT_NONE: the batches run
};

// Returns the unfinished batches that `status` lists or omits, except those in `shown`. The owner
// with the most batches comes first. R174
std::vector<Queue> QueuesOf(const v1::CommandReply& status, const std::set<uint32_t>& shown);

// Returns "990 batches (11 to 1000) with 990 tasks: 900 waiting for a turn, 90 held".
std::string QueueText(const Queue& queue);

// Returns "no_worker" for WAIT_NO_WORKER, and so on, but nothing for WAIT_NONE.
std::string WaitKindName(v1::WaitKind kind);

}  // namespace fanmill::dashboard

#endif  // FANMILL_MONITOR_DASHBOARD_QUEUES_H_
