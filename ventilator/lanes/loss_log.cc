#include "ventilator/lanes/loss_log.h"

#include <algorithm>
#include <utility>

#include "lib/core/count_text.h"

namespace fanmill::ventilator {
namespace {

constexpr Duration kLossNoticeEvery = Seconds(10);
// A worker drops the tasks of a cancelled batch, and may learn of the cancel first.
constexpr Duration kCancelKnownAfter = Seconds(1);

}  // namespace

void LossLog::Add(Instant now, const Lane& lane, uint32_t batch, uint64_t tasks, const char* why) {
  if (tasks == 0 || lane.draining) return;
  if (by_batch_.empty()) due_ = std::max(due_, now + kCancelKnownAfter);
  Losses& losses = by_batch_[batch];
  if (losses.tasks == 0) losses = {0, 0, WorkerText(lane), why};
  if (losses.why == why && losses.worker == WorkerText(lane)) losses.first_tasks += tasks;
  losses.tasks += tasks;
}

void LossLog::Tick(Instant now) {
  if (by_batch_.empty() || now < due_) return;
  std::string notice;
  uint64_t others = 0;
  for (const auto& [id, losses] : std::exchange(by_batch_, {})) {
    const Batch* const batch = mill_.Find(id);
    if (batch != nullptr && batch->life.cancelled()) continue;
    others += losses.tasks;
    if (!notice.empty()) continue;
    others -= losses.first_tasks;
    notice = losses.worker + " has lost " + CountText(losses.first_tasks, "task") + " of batch " +
             std::to_string(id) + ", because " + losses.why;
  }
  if (notice.empty()) return;
  if (others > 0) notice += "; workers have lost " + CountText(others, "other task") + " too";
  mill_.notices.push_back(notice + ". To check the network: fanmill doctor");
  due_ = now + kLossNoticeEvery;
}

}  // namespace fanmill::ventilator
