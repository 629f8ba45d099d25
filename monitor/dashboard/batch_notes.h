// Describes the tasks that wait while others of their batch run. The texts serve `status`, `list`
// and the dashboard. The caller escapes them.
#ifndef FANMILL_MONITOR_DASHBOARD_BATCH_NOTES_H_
#define FANMILL_MONITOR_DASHBOARD_BATCH_NOTES_H_

#include <string>
#include <vector>

#include "proto/fanmill.pb.h"

namespace fanmill::dashboard {

// Returns a sentence for each cause that holds back some tasks of a batch. A batch that runs no
// task at all has its reason in `waiting`, and gets none. REQUIRES: the batch is running.
std::vector<std::string> HeldBackTexts(const v1::BatchProgress& batch);

// Returns "cancelled", or "cancelled, because batch 12 failed".
std::string CancelledBecause(const std::string& cancel_reason);

}  // namespace fanmill::dashboard

#endif  // FANMILL_MONITOR_DASHBOARD_BATCH_NOTES_H_
