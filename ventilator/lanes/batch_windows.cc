#include "ventilator/lanes/batch_windows.h"

#include <algorithm>

namespace fanmill::ventilator {

uint64_t BatchWindows::Unfinished(uint32_t batch) const {
  const auto found = windows_.find(batch);
  return found == windows_.end() ? 0 : found->second.unfinished;
}

double BatchWindows::PlacesOfOthers(uint32_t batch) const {
  double places = 0;
  for (const auto& [id, other] : windows_) {
    if (id != batch) places += static_cast<double>(other.unfinished) / other.tasks_per_place;
  }
  return places;
}

double BatchWindows::LeadNs(uint32_t batch) const {
  const auto found = windows_.find(batch);
  if (found == windows_.end()) return 0;
  return std::max(0.0, found->second.used_ns + found->second.ExpectedNs() - share_ns_);
}

void BatchWindows::OnTurn(uint32_t batch, double tasks_per_place) {
  Window& window = windows_[batch];
  window.tasks_per_place = tasks_per_place;
  window.used_ns = std::max(window.used_ns, share_ns_ - window.ExpectedNs());
}

void BatchWindows::OnUnfinished(uint32_t batch, uint64_t before, uint64_t after) {
  if (before != after) windows_[batch].unfinished += after - before;
}

void BatchWindows::OnRan(uint32_t batch, uint64_t tasks, uint64_t run_us) {
  const auto found = windows_.find(batch);
  if (found == windows_.end() || tasks == 0) return;
  Window& window = found->second;
  const double run_ns = 1000 * static_cast<double>(run_us);
  window.ended += static_cast<double>(tasks);
  window.mean_ns += (run_ns - static_cast<double>(tasks) * window.mean_ns) / window.ended;
  window.used_ns += run_ns;
  share_ns_ += run_ns / static_cast<double>(rivals_);
}

}  // namespace fanmill::ventilator
