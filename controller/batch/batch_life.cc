#include "controller/batch/batch_life.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "controller/batch/job_records.h"
#include "lib/core/printable.h"
#include "lib/core/suits.h"

namespace fanmill::control {
namespace {

constexpr uint64_t kYearUs = uint64_t{365} * 24 * 3600 * 1'000'000;

constexpr int kNo = -1;
constexpr int kPhases = 7;

// clang-format off
constexpr int kNext[kPhases][kBatchEvents] = {
    //                 barrier     START durable  KILL durable   done      failed            cancelled
    /* FORMING */     {pb::READY,  kNo,           pb::DRAINING,  pb::DONE, pb::BATCH_FAILED, pb::BATCH_CANCELLED},
    /* READY */       {kNo,        pb::RUNNING,   pb::DRAINING,  pb::DONE, pb::BATCH_FAILED, pb::BATCH_CANCELLED},
    /* RUNNING */     {kNo,        kNo,           pb::DRAINING,  pb::DONE, pb::BATCH_FAILED, pb::BATCH_CANCELLED},
    /* DRAINING */    {kNo,        kNo,           kNo,           pb::DONE, pb::BATCH_FAILED, pb::BATCH_CANCELLED},
    /* DONE */        {kNo,        kNo,           kNo,           kNo,      kNo,              kNo},
    /* BATCH_FAILED */{kNo,        kNo,           kNo,           kNo,      kNo,              kNo},
    /* CANCELLED */   {kNo,        kNo,           kNo,           kNo,      kNo,              kNo},
};
// clang-format on

}  // namespace

std::optional<pb::BatchPhase> NextPhase(pb::BatchPhase from, BatchEvent event) {
  const int next = kNext[from][static_cast<int>(event)];
  if (next == kNo) return std::nullopt;
  return static_cast<pb::BatchPhase>(next);
}

void RecordAway(const Member& member, Instant at, std::map<uint32_t, Batch>& batches) {
  if (member.role != pb::WORKER) return;
  for (auto& [id, batch] : batches) {
    const auto served = batch.served.find(member.incarnation);
    if (served != batch.served.end()) served->second.attendance.RecordAway(member, at);
  }
}

void RecordReturn(const Member& member, std::map<uint32_t, Batch>& batches) {
  if (member.role != pb::WORKER) return;
  for (auto& [id, batch] : batches) {
    const auto served = batch.served.find(member.incarnation);
    if (served != batch.served.end() && !batch.closed) served->second.attendance.RecordReturn();
  }
}

pb::BookRecord WishOf(const Batch& batch) {
  pb::BookRecord record;
  pb::BatchWish& wish = *record.mutable_batch();
  wish.set_batch(batch.id);
  wish.set_stamp(batch.progress.stamp());
  wish.set_owner(batch.progress.owner());
  wish.set_released(batch.released);
  wish.set_started(batch.started || batch.start_asked);
  wish.set_earlier_end(batch.earlier_end);
  // The ventilator may forget an ended job while the controller is away. R244
  if (batch.progress.has_job()) *record.mutable_job() = RecordOfJob(batch.progress);
  return record;
}

bool Move(Batch& batch, BatchEvent event) {
  const std::optional<pb::BatchPhase> next = NextPhase(batch.phase, event);
  if (!next.has_value()) return false;
  batch.phase = *next;
  return true;
}

BatchEvent EndOf(const pb::BatchSummary& summary, uint64_t withdrawn) {
  if (summary.cancelled()) return BatchEvent::kEndedCancelled;
  return summary.failed() > withdrawn ? BatchEvent::kEndedFailed : BatchEvent::kEndedDone;
}

Duration Believable(uint64_t us) {
  return Micros(static_cast<int64_t>(std::min(us, 10 * kYearUs)));
}

Instant BarrierDeadline(const Batch& batch) {
  if (batch.progress.start_timeout_us() == 0 || batch.opened == kNever) return kNever;
  return After(batch.progress.has_order() ? batch.order_met : batch.opened,
               Believable(batch.progress.start_timeout_us()));
}

bool BarrierPassed(const Batch& batch, uint32_t offering, Instant now) {
  const pb::BatchProgress& progress = batch.progress;
  if (batch.IsHeld()) return false;
  if (offering >= std::max(1u, progress.min_workers())) return true;
  return offering > 0 && now >= BarrierDeadline(batch);
}

std::string WaitingText(const Batch& batch, uint32_t offering) {
  const pb::BatchProgress& progress = batch.progress;
  if (batch.IsHeld()) {
    return absl::StrCat("held; to start it: fanmill start ", batch.id);
  }
  const Amounts amounts = NeedsOf(progress).amounts;
  const std::string with = amounts == Amounts()
                               ? "handler '" + Printable(progress.handler(), 40) + "'"
                               : AmountsText(amounts);
  return absl::StrCat("waiting for workers with ", with, ": ", offering, " of ",
                      std::max(1u, progress.min_workers()), " ready");
}

}  // namespace fanmill::control
