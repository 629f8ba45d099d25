#include "cli/pipeline/driver/backlog.h"

#include "lib/core/needs.h"

namespace fanmill::pipeline {
namespace {

constexpr int64_t kFlightsPerLineMax = 10'000;  // besides two for each slot
constexpr Duration kShortRun = Millis(20);
constexpr Duration kIdlePatience = Millis(500);
constexpr int64_t kShortRunsMin = 32;

}  // namespace

void Backlog::Add(NodeId task, const Digest& key) {
  lines_[graph_.task(task).settings].waiting.push({graph_.dag()[task].rank, task, key});
}

void Backlog::LookAtSlots(Instant now) {
  const int64_t idle = int64_t{site_.slots} - site_.Running();
  if (idle <= 0 || cpus_ < site_.slots || busy_at_ == kNever) busy_at_ = now;
  idle_slots_ = now - busy_at_ >= kIdlePatience ? idle : 0;
  if (idle_slots_ > 0) busy_at_ = now;
}

std::optional<Backlog::Entry> Backlog::Take() {
  Line* best = nullptr;
  for (Line& line : lines_) {
    if (!line.waiting.empty() && (best == nullptr || best->waiting.top() < line.waiting.top()) &&
        MaySend(line))
      best = &line;
  }
  if (best == nullptr) return std::nullopt;
  const Entry entry = best->waiting.top();
  best->waiting.pop();
  --idle_slots_;
  return entry;
}

void Backlog::OnLanded(NodeId task, Duration run) {
  Count(task, -1);
  Line& line = lines_[graph_.task(task).settings];
  line.short_in_a_row = run <= kShortRun ? line.short_in_a_row + 1 : 0;
}

// The flights of short tasks are a long queue, which a task of another batch must not wait for.
bool Backlog::MaySend(const Line& line) const {
  const int64_t slots = site_.slots;
  if (line.flights >= kFlightsPerLineMax + 2 * slots) return false;
  if (site_.log() != nullptr || cpus_ < slots || idle_slots_ > 0 ||
      (cpus_ > 2 * slots && line.flights < slots))
    return true;
  return line.short_in_a_row >= kShortRunsMin &&
         graph_.task(line.waiting.top().task).cost <= kShortRun;
}

void Backlog::Count(NodeId task, int64_t change) {
  flights_ += change;
  lines_[graph_.task(task).settings].flights += change;
  const pb::Spec& spec = graph_.SettingsOf(task).spec;
  if (spec.max_running() == 0 && spec.needs().memory_bytes() == 0 && spec.needs().items().empty())
    cpus_ += change * CpusOf(spec.needs());
}

}  // namespace fanmill::pipeline
