#include "ventilator/mill.h"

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

}  // namespace

Mill::Mill(const DispatcherOptions& o) : options(o), member(AsMember(o)) {}

std::string Mill::DiskFullText() const {
  return "the disk with the ventilator's state directory is full; free some space " +
         (options.folder.empty() ? "there" : "in " + Printable(options.folder, kFolderShownMax));
}

void Mill::Add(uint32_t batch, const pb::OpenBatch& open, Instant now) {
  batches[batch] = std::make_unique<Batch>(batch, open, options, now, ready_hosts);
  Activate(*batches[batch]);
}

void Mill::Erase(uint32_t batch) {
  active.erase(batch);
  batches.erase(batch);
}

void Mill::Activate(Batch& batch) { active[batch.id] = &batch; }

bool Mill::IsLeaving(uint32_t worker) const {
  if (IsShuttingDown()) return true;
  for (const pb::WorkerWish& wish : member.state().workers()) {
    if (wish.number() == worker && wish.wish() != pb::RUN) return true;
  }
  return false;
}

}  // namespace fanmill::ventilator
