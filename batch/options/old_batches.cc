#include "batch/options/old_batches.h"

#include <algorithm>
#include <utility>

#include "lib/client/await.h"
#include "lib/client/connection.h"
#include "lib/client/job_records.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/core/range_algebra.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

constexpr Duration kStoredBatchesPatience = Seconds(3);

RangeSet UnpackBatches(const pb::Ranges& packed) {
  RangeSet batches;
  RangeSet::Unpack(packed, UINT32_MAX, &batches);
  return batches;
}

}  // namespace

absl::StatusOr<OldBatches> OldBatches::Read(client::Cluster& cluster,
                                            const pb::CommandReply& status) {
  OldBatches old;
  if (!status.omits_old_batches()) return old;
  pb::Command command;
  command.set_verb(pb::Command::STATUS);
  command.set_wants_old_batches(true);
  const absl::StatusOr<pb::CommandReply> reply = cluster.connection().Command(command);
  if (!reply.ok()) return reply.status();
  const pb::OldBatches& packed = reply->old_batches();
  old.undeleted_ = UnpackBatches(packed.batches());
  // A report may have gone between the two replies.
  for (const pb::BatchProgress& batch : status.batches()) old.undeleted_.Remove(batch.batch());
  old.by_phase_[pb::DONE] = UnpackBatches(packed.done());
  old.by_phase_[pb::BATCH_FAILED] = UnpackBatches(packed.failed());
  old.by_phase_[pb::BATCH_CANCELLED] = UnpackBatches(packed.cancelled());
  for (const pb::OwnerHistory& owner : packed.owners()) {
    old.by_owner_[owner.owner()] = UnpackBatches(owner.batches());
  }
  return old;
}

RangeSet OldBatches::WithResults(client::Cluster& cluster) const {
  if (undeleted_.empty()) return {};
  pb::ReadRequest read;
  read.set_batch(UINT32_MAX);
  read.set_wants_stored(true);
  const client::BriefPatience patience(cluster, kStoredBatchesPatience);
  const absl::StatusOr<pb::ReadReply> reply = cluster.connection().Read(read);
  if (!reply.ok()) Say("the sink does not reply, so old batches without results may be included");
  if (!reply.ok() || !reply->has_stored()) return undeleted_;
  return Intersect(undeleted_, UnpackBatches(reply->stored()));
}

absl::StatusOr<RangeSet> OldBatches::ReadJobs(client::Cluster& cluster,
                                              const pb::CommandReply& status) {
  RangeSet batches;
  if (!status.omits_old_batches()) return batches;
  absl::StatusOr<std::vector<pb::JobRecord>> records = client::ReadJobRecords(cluster);
  if (!records.ok()) return records.status();
  for (pb::JobRecord& record : *records) {
    const uint32_t batch = record.batch();
    if (!HasPhase(batch)) continue;
    batches.Add(batch);
    jobs_[batch] = std::move(record);
  }
  for (const pb::BatchProgress& batch : status.batches()) batches.Remove(batch.batch());
  return batches;
}

bool OldBatches::HasPhase(uint32_t batch) const {
  return std::ranges::any_of(by_phase_,
                             [batch](const auto& entry) { return entry.second.Contains(batch); });
}

client::BatchStatus OldBatches::StatusOf(uint32_t batch) const {
  client::BatchStatus status{{}, pb::DONE};
  status.progress.set_batch(batch);
  status.progress.set_only_phase(true);
  for (const auto& [phase, batches] : by_phase_) {
    if (batches.Contains(batch)) status.phase = phase;
  }
  for (const auto& [owner, batches] : by_owner_) {
    if (batches.Contains(batch)) status.progress.set_owner(owner);
  }
  if (const auto job = jobs_.find(batch); job != jobs_.end()) {
    status.progress.mutable_job();
    status.progress.set_name(Printable(job->second.job().name(), kNameBytesMax));
    status.progress.set_owner(job->second.owner());
  }
  return status;
}

}  // namespace fanmill::cli
