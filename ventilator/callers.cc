#include "ventilator/callers.h"

#include <vector>

namespace fanmill::ventilator {

std::map<uint32_t, std::string> FindStuckCallers(Instant now, const Mill& mill,
                                                 const Lanes& lanes) {
  constexpr Duration kStuckAfter = Seconds(5);
  std::map<uint32_t, std::vector<uint32_t>> called;  // by their caller
  for (const auto& [id, batch] : mill.active) {
    const uint32_t caller = batch->spec.caller();
    if (caller == 0 || caller >= id || now < batch->opened + kStuckAfter) continue;
    const bool has_tasks = batch->HasWork() || batch->AwaitsFrontier() || batch->states.held() > 0;
    if (batch->life.IsRunning() && !batch->life.IsStopped() && has_tasks)
      called[caller].push_back(id);
  }
  if (called.empty()) return {};
  std::map<uint32_t, size_t> running;
  for (const auto& [token, lane] : lanes.all()) {
    if (now < lane.changed + kStuckAfter) return {};
    for (const Lane::Running& task : lane.running) {
      if (++running[task.batch] > called[task.batch].size()) return {};
    }
  }
  std::map<uint32_t, std::string> stuck;
  for (const auto& [id, tasks] : running) {
    const Batch* const batch = mill.Find(id);
    if (batch == nullptr || running.contains(batch->spec.caller())) continue;
    stuck[id] = "its tasks have submitted batches that find no room, such as batch " +
                std::to_string(called[id].front()) +
                ". If they wait for these, they never end: add a worker, or cancel batch " +
                std::to_string(id) + " and leave room with --max-running";
  }
  return stuck;
}

}  // namespace fanmill::ventilator
