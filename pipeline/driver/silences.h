// Silences: for how long the driver has seen each server silent, or has not run itself. The reports
// of the batches lack the time between two batches. All moments are by DriverTime. Thread-safe.
#ifndef FANMILL_PIPELINE_DRIVER_SILENCES_H_
#define FANMILL_PIPELINE_DRIVER_SILENCES_H_

#include <algorithm>
#include <map>
#include <mutex>
#include <string>

#include "lib/core/instant.h"
#include "pipeline/graph/record.h"

namespace fanmill::pipeline {

class Silences {
 public:
  void Restore(const rows::Summary& last) {
    const std::lock_guard lock(mutex_);
    for (const rows::Silence& row : last.silences()) rows_[row.role()] = row;
  }

  // The role has been silent for `length`. The part that an earlier call has added counts once.
  void Add(pb::Role role, const std::string& host, Duration length, Duration now) {
    if (length < kLengthMin) return;
    const std::lock_guard lock(mutex_);
    rows::Silence& row = rows_[role];
    if (now.count() <= row.until_unix_us()) return;
    row.set_role(role);
    row.set_host(host);
    row.set_us(row.us() + std::min(length.count(), now.count() - row.until_unix_us()));
    row.set_until_unix_us(now.count());
  }

  void Describe(rows::Summary& summary) const {
    const std::lock_guard lock(mutex_);
    summary.clear_silences();
    for (const auto& [role, row] : rows_) *summary.add_silences() = row;
  }

 private:
  static constexpr Duration kLengthMin = Seconds(2);  // Heartbeats and summaries come more often.

  mutable std::mutex mutex_;
  std::map<pb::Role, rows::Silence> rows_;
};

// Does the same as Silences::Add while no Driver exists.
inline void AddSilence(pb::Role role, const std::string& host, Duration length, Duration now,
                       rows::Summary& summary) {
  Silences silences;
  silences.Restore(summary);
  silences.Add(role, host, length, now);
  silences.Describe(summary);
}

// Notes that no driver has run since this summary, unless one was waiting for the cluster.
inline void AddAbsence(rows::Summary& last, Duration now) {
  const bool was_waiting = last.state() == rows::Summary::RUNNING && !last.why_stopped().empty();
  if (was_waiting || last.elapsed_us() <= 0) return;
  AddSilence(pb::CLIENT, last.host(), now - Micros(last.began_unix_us() + last.elapsed_us()), now,
             last);
}

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_DRIVER_SILENCES_H_
