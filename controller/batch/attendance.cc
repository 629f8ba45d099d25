#include "controller/batch/attendance.h"

#include <algorithm>
#include <utility>

namespace fanmill::control {

void Attendance::RecordAway(const Member& worker, Instant at) {
  away_ = std::min(away_, at);
  death_ = worker.death;
  if (!worker.left) {
    how_ = pb::WorkerEvent::FELL_SILENT;
  } else {
    how_ = death_.empty() ? pb::WorkerEvent::LEFT : pb::WorkerEvent::DIED;
  }
}

void Attendance::RecordSilence(Instant at) {
  if (away_ != kNever) return;
  away_ = at;
  how_ = pb::WorkerEvent::FELL_SILENT;
}

void Attendance::Describe(Instant start, Instant end, pb::WorkerReport& worker,
                          pb::BatchReport& report) const {
  const auto add = [&](pb::WorkerEvent::Kind kind, Instant at) -> pb::WorkerEvent& {
    pb::WorkerEvent& event = *report.add_events();
    event.set_kind(kind);
    // The last heartbeat of a silent worker may precede the start, and 0 means no event.
    event.set_at_us(static_cast<uint64_t>(std::max(at - start, Micros(1)).count()));
    event.set_worker(worker.number());
    event.set_name(worker.name());
    return event;
  };
  if (joined_ < end) worker.set_joined_us(add(pb::WorkerEvent::JOINED, joined_).at_us());
  if (away_ >= end) return;
  pb::WorkerEvent& event = add(how_, away_);
  event.set_death(death_);
  worker.set_gone_us(event.at_us());
}

void OrderEvents(pb::BatchReport& report) {
  auto& events = *report.mutable_events();
  const auto sort_by = [&events](auto key) {
    std::stable_sort(events.pointer_begin(), events.pointer_end(),
                     [key](const auto* a, const auto* b) { return key(*a) < key(*b); });
  };
  if (const int omitted = events.size() - kEventsMax; omitted > 0) {
    sort_by([](const pb::WorkerEvent& event) {
      return std::pair(event.kind() < pb::WorkerEvent::DIED, event.at_us());
    });
    events.DeleteSubrange(kEventsMax, omitted);
    report.set_events_omitted(static_cast<uint32_t>(omitted));
  }
  sort_by([](const pb::WorkerEvent& event) { return event.at_us(); });
}

}  // namespace fanmill::control
