#include "sink/failed_attempts.h"

#include <algorithm>

#include "lib/core/outcome_code.h"

namespace fanmill {
namespace {

constexpr uint32_t kErrnoMax = 4095;  // the highest that Linux returns

}  // namespace

const FailedAttempt* FailedAttempts::Find(const Key& key) const {
  const auto found = attempts_.find(key);
  return found == attempts_.end() ? nullptr : &found->second;
}

void FailedAttempts::Erase(uint64_t begin, uint64_t end) {
  if (attempts_.empty()) return;
  attempts_.erase(attempts_.lower_bound(Key{begin, 0, 0}), attempts_.lower_bound(Key{end, 0, 0}));
}

void FailedAttempts::KeepOnly(const Key& key) {
  const FailedAttempt* found = Find(key);
  if (found == nullptr) return Erase(key.task, key.task + 1);
  const FailedAttempt kept = *found;
  Erase(key.task, key.task + 1);
  attempts_.emplace(key, kept);
}

// A checkpoint has one number for the exit code and the host error (lib/core/outcome_code.h).
void FailedAttempts::Save(absl::FunctionRef<void(const pb::KeptAttempt&)> take) const {
  for (const auto& [key, attempt] : attempts_) {
    pb::KeptAttempt kept;
    kept.set_task(key.task);
    kept.set_epoch(key.epoch);
    kept.set_attempt(key.attempt);
    kept.set_status(attempt.status);
    const auto host_error = static_cast<int32_t>(std::min(attempt.host_error, kErrnoMax));
    kept.set_code(WithHostError(attempt.code, host_error));
    kept.set_worker(attempt.worker);
    kept.set_run_us(attempt.run_us);
    kept.set_chunk(attempt.chunk);
    kept.set_row(attempt.sequence);
    kept.set_index(attempt.index);
    kept.set_group(attempt.group);
    kept.set_serial(attempt.serial);
    kept.set_cost_us(attempt.cost_us);
    kept.set_cpu_us(attempt.usage.cpu_us);
    kept.set_peak_kib(attempt.usage.peak_kib);
    kept.set_note(attempt.note);
    take(kept);
  }
}

void FailedAttempts::Load(const pb::KeptAttempt& kept) {
  Add({kept.task(), kept.epoch(), kept.attempt()}, {.status = kept.status(),
                                                    .code = CodeIn(kept.code()),
                                                    .worker = kept.worker(),
                                                    .host_error = HostErrorIn(kept.code()),
                                                    .run_us = kept.run_us(),
                                                    .chunk = kept.chunk(),
                                                    .sequence = kept.row(),
                                                    .index = kept.index(),
                                                    .group = kept.group(),
                                                    .serial = kept.serial(),
                                                    .cost_us = kept.cost_us(),
                                                    .usage = {kept.cpu_us(), kept.peak_kib()},
                                                    .note = kept.note()});
}

}  // namespace fanmill
