#include "lib/client/family.h"

#include <utility>

#include "lib/client/await.h"
#include "lib/client/connection.h"
#include "lib/client/details_reader.h"
#include "lib/client/result_reader.h"
#include "lib/client/value_reader.h"
#include "lib/core/limits.h"
#include "lib/core/range_algebra.h"
#include "lib/core/status_macros.h"
#include "lib/core/task_numbers.h"
#include "lib/details/causes.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"

namespace fanmill::client {
namespace {

// A restarted controller lacks batches and their origins until the ventilator has reported them. It
// denies that a batch exists only after that report.
absl::Status AwaitAllBatches(Cluster& cluster) {
  const Instant deadline = Now() + kNewBatchDelayMax;
  for (EverLonger pause; Now() < deadline; WaitFor(pause.Next())) {
    absl::Status probe = cluster.Status(UINT32_MAX).status();
    if (absl::IsNotFound(probe)) return absl::OkStatus();
    if (!absl::IsFailedPrecondition(probe)) return probe;
  }
  return absl::FailedPreconditionError(
      "cannot look for retries, because no ventilator has reported its batches yet; try again when "
      "one runs");
}

absl::Status AddOrigins(Cluster& cluster, uint32_t batch, std::map<uint32_t, BatchStatus>& family) {
  while (batch != 0 && !family.contains(batch)) {
    absl::StatusOr<BatchStatus> status = StatusOfNew(cluster, batch);
    if (!status.ok()) return status.status();
    if (status->progress.only_phase()) {
      const absl::StatusOr<pb::Spec> spec = ValueReader(cluster, batch).ReadSpec();
      if (!spec.ok() && !IsDeleted(spec.status())) return spec.status();
      if (spec.ok()) status->progress.set_retry_of(spec->retry_of());
    }
    family.emplace(batch, *status);
    batch = status->progress.retry_of();
  }
  return absl::OkStatus();
}

absl::Status AddRetries(Cluster& cluster, std::map<uint32_t, BatchStatus>& family) {
  std::map<uint32_t, BatchStatus> retries;
  for (uint32_t from = family.begin()->first + 1; from != 0;) {  // R174
    pb::Command command;
    command.set_verb(pb::Command::STATUS);
    command.set_batches_from(from);
    const absl::StatusOr<pb::CommandReply> page = cluster.connection().Command(command);
    if (!page.ok()) return page.status();
    for (const BatchStatus& each : BatchesOf(*page)) {
      if (each.progress.retry_of() != 0) retries.emplace(each.progress.batch(), each);
    }
    from = page->batches_next() > from ? page->batches_next() : 0;
  }
  for (const auto& [batch, status] : retries) {
    if (family.contains(status.progress.retry_of())) family.emplace(batch, status);
  }
  return absl::OkStatus();
}

// Returns the positions of the withdrawn tasks, or none if they are unknown. The servers report
// only their number, so the causes have to name all other failed tasks. R234
absl::StatusOr<RangeSet> ReadWithdrawn(Cluster& cluster, const BatchStatus& status,
                                       const TaskEnds& ends) {
  if (status.phase == pb::DONE) return ends.failed;
  if (status.progress.withdrawn() == 0 || ends.failed.empty()) return RangeSet();
  ASSIGN_OR_RETURN(const pb::BatchDetails details,
                   ReadDetails(cluster, status.progress.batch(), pb::DetailsRequest::FAILURES));
  RangeSet rest = ends.failed;
  for (const FailureCause& cause : CausesOf(details, status.progress.withdrawn())) {
    for (const uint64_t task : cause.tasks) rest.Remove(task);
  }
  return rest.size() <= status.progress.withdrawn() ? rest : RangeSet();
}

absl::StatusOr<Relative> ReadRelative(Cluster& cluster, const BatchStatus& status) {
  const pb::BatchProgress& progress = status.progress;
  const bool needs_spec = progress.retry_of() != 0 || !status.ended();
  const absl::StatusOr<pb::Spec> spec =
      needs_spec ? ValueReader(cluster, progress.batch()).ReadSpec() : pb::Spec();
  if (IsDeleted(spec.status())) return Relative{.status = status, .is_deleted = true};
  if (!spec.ok()) return spec.status();
  // The sink does not know a batch before its start.
  const absl::StatusOr<TaskEnds> read = ReadEnds(cluster, progress.batch());
  if (!read.ok() && !IsDeleted(read.status())) return read.status();
  const TaskEnds ends = read.value_or(TaskEnds());
  uint64_t size = status.ended() || progress.sealed() ? progress.tasks() : kTasksPerBatchMax;
  if (progress.only_phase()) size = kTasksPerBatchMax;
  if (ends.end.has_value()) size = ends.end->ok + ends.end->failed + ends.end->cancelled_tasks;
  Relative relative{.status = status, .halts_on_ok = spec->halt().on_ok()};
  RangeSet::Unpack(spec->numbers(), kTasksPerBatchMax + 1, &relative.tasks);
  if (relative.tasks.empty()) relative.tasks.Add(1, size + 1);
  const TaskNumbers numbers(spec->numbers());
  ASSIGN_OR_RETURN(const RangeSet withdrawn, ReadWithdrawn(cluster, status, ends));
  relative.withdrawn = numbers.NumbersOf(withdrawn);
  relative.failed = numbers.NumbersOf(ends.failed);
  relative.ok = status.phase == pb::DONE ? Subtract(relative.tasks, relative.withdrawn)
                                         : numbers.NumbersOf(ends.ok);
  relative.is_deleted = !read.ok() && status.ended() && status.phase != pb::DONE;
  if (!status.ended() && !status.is_cancelled() && !progress.has_halted() && !ends.end) {
    relative.open = Subtract(Subtract(relative.tasks, relative.ok), relative.failed);
  }
  if (progress.has_gang() && status.phase != pb::DONE) {  // Its parts succeed or fail together.
    relative.ok.Clear();
    if (!relative.open.empty()) relative.open = relative.tasks;
    if (relative.open.empty()) relative.failed = relative.tasks;
  }
  return relative;
}

}  // namespace

Family::Family(std::map<uint32_t, Relative> relatives) : batches(std::move(relatives)) {
  for (const auto& [batch, each] : batches) {
    const pb::BatchProgress& progress = each.status.progress;
    const bool lacks_success = progress.ok() == 0 && !progress.only_phase() && each.ok.empty();
    if (each.status.is_cancelled() && !progress.started() && lacks_success) continue;
    ok = Unite(Subtract(std::move(ok), each.tasks), each.ok);
    open = Unite(std::move(open), each.open);
    withdrawn = Unite(Subtract(std::move(withdrawn), each.tasks), each.withdrawn);
    unknown = Subtract(std::move(unknown), each.tasks);
    if (!each.is_deleted || lacks_success) continue;
    const RangeSet& doubtful = each.tasks.empty() ? batches.at(first()).tasks : each.tasks;
    unknown = Unite(std::move(unknown), doubtful);
  }
  ok = Subtract(std::move(ok), open);
  unknown = Unmended(unknown);
}

RangeSet Family::Unmended(RangeSet tasks) const {
  return Subtract(Subtract(Subtract(std::move(tasks), ok), open), withdrawn);
}

absl::StatusOr<std::map<uint32_t, BatchStatus>> ListFamily(Cluster& cluster, uint32_t batch) {
  std::map<uint32_t, BatchStatus> family;
  absl::Status listed = AwaitAllBatches(cluster);
  if (listed.ok()) listed = AddOrigins(cluster, batch, family);
  if (listed.ok()) listed = AddRetries(cluster, family);
  if (!listed.ok()) return listed;
  return family;
}

absl::StatusOr<Family> ReadFamily(Cluster& cluster, uint32_t batch) {
  const auto listed = ListFamily(cluster, batch);
  if (!listed.ok()) return listed.status();
  std::map<uint32_t, Relative> relatives;
  for (const auto& [id, status] : *listed) {
    absl::StatusOr<Relative> relative = ReadRelative(cluster, status);
    if (!relative.ok()) return relative.status();
    relatives.emplace(id, *std::move(relative));
  }
  return Family(std::move(relatives));
}

}  // namespace fanmill::client
