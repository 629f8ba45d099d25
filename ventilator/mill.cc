#include "ventilator/mill.h"

#include <algorithm>

#include "lib/core/check.h"
#include "lib/core/printable.h"
#include "lib/core/task_set.h"

namespace fanmill::ventilator {
namespace {

constexpr size_t kFolderShownMax = 120;

MemberOptions AsMember(const DispatcherOptions& options) {
  MemberOptions member(pb::VENTILATOR, options.epoch, options);
  *member.hello.mutable_endpoints() = options.endpoints;
  member.hello.set_durability(options.durability);
  return member;
}

void CountDown(std::map<std::string, uint32_t>& counts, const std::string& key) {
  if (--counts.at(key) == 0) counts.erase(key);
}

}  // namespace

Mill::Mill(const DispatcherOptions& o) : options(o), member(AsMember(o)) {}

std::string Mill::DiskFullText() const {
  return "the disk with the ventilator's state directory is full; free some space " +
         (options.folder.empty() ? "there" : "in " + Printable(options.folder, kFolderShownMax));
}

void Mill::Add(uint32_t batch, const pb::OpenBatch& open, Instant now) {
  Erase(batch);
  batches[batch] = std::make_unique<Batch>(batch, open, options, now, ready_hosts);
  ++unfinished[open.spec().owner()];
  Activate(*batches[batch]);
  SetShared(batch, open.spec().is_shared());
}

void Mill::SetShared(uint32_t batch, bool is_shared) {
  if (shared.Contains(batch) == is_shared) return;
  if (is_shared) {
    shared.Add(batch);
  } else {
    shared.Remove(batch);
  }
  shared_news = true;
}

void Mill::Erase(uint32_t batch) {
  Batch* const known = Find(batch);
  if (known == nullptr) return;
  if (known->life.closed()) {
    closed.erase(std::ranges::find(closed, batch));
  } else {
    CountDown(unfinished, known->spec.owner());
  }
  Activate(*known);
  active.erase(ActiveFrom(batch));
  batches.erase(batch);
}

void Mill::Activate(Batch& batch) {
  calming.erase(batch.id);
  const auto at = ActiveFrom(batch.id);
  if (at == active.end() || at->first != batch.id) active.emplace(at, batch.id, &batch);
  if (!quiet.Contains(batch.id)) return;
  quiet.Remove(batch.id);
  quiet_bytes -= batch.blocks.bytes();
}

void Mill::Quieten(Batch& batch) {
  calming.erase(batch.id);
  const auto at = ActiveFrom(batch.id);
  FANMILL_CHECK(at != active.end() && at->second == &batch);
  active.erase(at);
  quiet.Add(batch.id);
  quiet_bytes += batch.blocks.bytes();
}

void Mill::Close(Batch& batch, const pb::BatchClosed& end) {
  Activate(batch);
  if (!batch.life.closed()) {
    CountDown(unfinished, batch.spec.owner());
    closed.push_back(batch.id);
  }
  batch.Close(end);
}

void Mill::EndWaitsForLargerJobs(Instant now) {  // R218
  if (now < larger_job_due) return;
  larger_job_due = kNever;
  feed_all = true;
  for (const auto& [id, batch] : active) {
    EndedJobs& jobs = batch->troubles.ended_jobs();
    while (const auto task = jobs.TakeDue(now)) batch->waiting.Resize(*task);
    larger_job_due = std::min(larger_job_due, jobs.due());
  }
}

ActiveBatches::const_iterator Mill::ActiveFrom(uint32_t batch) const {
  return std::ranges::lower_bound(active, batch, {}, &ActiveBatches::value_type::first);
}

bool Mill::IsLeaving(uint32_t worker) const {
  if (IsShuttingDown()) return true;
  for (const pb::WorkerWish& wish : member.state().workers()) {
    if (wish.number() == worker && wish.wish() != pb::RUN) return true;
  }
  return false;
}

}  // namespace fanmill::ventilator
