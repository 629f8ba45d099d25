#include "worker/exec/tool_slots.h"

#include <algorithm>

#include "lib/core/handlers.h"
#include "lib/os/clock.h"

namespace fanmill {

void ToolSlots::Run(RunTasks work) {
  std::erase_if(known_, [](const auto& entry) { return entry.second->IsOver(); });
  const std::string& handler = work.spec->handler();
  std::shared_ptr<Tool>& tool = known_[{handler, handler == kToolHandler ? work.batch : 0}];
  if (tool == nullptr) tool = std::make_shared<Tool>(tools_, work);
  const uint32_t number = work.slot;
  const auto watch = [this, number](int fd, uint32_t events) { watch_(number, fd, events); };
  slots_.try_emplace(number, tools_, term_, holders_, starts_, watch)
      .first->second.Run(tool, std::move(work), Now());
  Advance(number, Now());
}

void ToolSlots::Stop(const StopTasks& stop) {
  for (auto& [number, slot] : slots_) {
    slot.Stop(stop, Now());
    Advance(number, Now());
  }
}

void ToolSlots::StopOne(const StopAttempt& stop) {
  const auto slot = slots_.find(stop.slot);
  if (slot == slots_.end()) return;
  slot->second.StopOne(stop, Now());
  Advance(stop.slot, Now());
}

void ToolSlots::Clear(const ClearSlot& clear) {
  const auto slot = slots_.find(clear.slot);
  if (slot == slots_.end()) return;
  slot->second.Clear(clear, Now());
  Advance(clear.slot, Now());
}

void ToolSlots::Drain() {
  drains_ = true;
  for (const auto& [number, slot] : slots_) Advance(number, Now());
}

void ToolSlots::SkipRunTime(Duration pause, Instant now) {
  for (auto& [number, slot] : slots_) slot.SkipRunTime(pause, now);
}

// A timer that is too early only sets the next one.
void ToolSlots::ExtendDeadlines(Duration delay) {
  for (auto& [number, slot] : slots_) slot.ExtendDeadlines(delay);
}

void ToolSlots::Advance(uint32_t slot, Instant now) {
  timers_.Set(slot, slots_.at(slot).Advance(now, drains_));
}

void ToolSlots::AdvanceIfUsed(uint32_t slot) {
  if (slots_.contains(slot)) Advance(slot, Now());
}

void ToolSlots::AdvanceDue(Instant now) {
  while (const auto slot = timers_.TakeDue(now)) Advance(*slot, now);
}

const ToolTasks* ToolSlots::TasksIn(uint32_t slot) const {
  const auto found = slots_.find(slot);
  return found == slots_.end() ? nullptr : found->second.tasks();
}

bool ToolSlots::Has(uint32_t batch) const {
  return std::ranges::any_of(slots_, [batch](const auto& slot) { return slot.second.Has(batch); });
}

bool ToolSlots::IsParentOf(pid_t pid) const {
  return std::ranges::any_of(slots_,
                             [pid](const auto& slot) { return slot.second.IsParentOf(pid); });
}

int ToolSlots::TakeUnkillable() {
  int count = 0;
  for (auto& [number, slot] : slots_) count += slot.TakeUnkillable();
  return count;
}

}  // namespace fanmill
