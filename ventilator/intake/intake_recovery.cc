// What the manifest says after a restart.
#include <algorithm>
#include <utility>

#include "lib/core/sharing.h"
#include "ventilator/intake/intake.h"

namespace fanmill::ventilator {
namespace {

// Returns false if the batch lacks a cancelled task. RestBelowFrontier places the tasks.
bool RecoverSteered(const pb::SteerBatch& steer, Batch& batch) {
  RangeSet tasks;
  if (!RangeSet::Unpack(steer.tasks(), kTasksPerBatchMax, &tasks)) return false;
  const uint64_t end = tasks.empty() ? 0 : tasks.ranges().rbegin()->second;
  batch.blocks.AppendDropped(end);  // R203
  if (end > batch.accepted()) return false;
  if (steer.action() == pb::SteerBatch::CANCEL_TASKS) {
    batch.states.Cancel(tasks);
  } else if (steer.action() == pb::SteerBatch::WITHDRAW_TASKS) {
    batch.states.Cancel(tasks);
    batch.withdrawn = Unite(std::move(batch.withdrawn), tasks);
  } else {
    batch.life.SetPaused(steer.action() == pb::SteerBatch::PAUSE);
    batch.pauses.Add(steer.client(), steer.request());
  }
  return true;
}

// Only its sharing can change after the report of a batch. R297
void RecoverRowOfSettled(const JournalRow& row, Mill& mill) {
  constexpr size_t kSharingRowBytesMax = 64;  // Larger rows have values, which take long to parse.
  const std::string_view bytes = row.bytes.bytes;
  pb::ManifestRecord record;
  if (bytes.size() <= kSharingRowBytesMax &&
      record.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())) &&
      IsAboutSharing(record.steered())) {
    mill.SetShared(row.batch, record.steered().action() == pb::SteerBatch::SHARE);
  }
}

}  // namespace

void Intake::OnRecovered(Instant now, const JournalRecovered& page, Outbox& outbox) {
  if (recovered_) return mill_.Count("stray_recovery");
  for (const JournalRow& row : page.rows) {
    sequence_ = durable_ = std::max(sequence_, row.sequence);
    stored_.OnRow(row.batch, row.sequence, row.bytes.bytes.size());
    if (stored_.IsSettled(row.batch)) {
      RecoverRowOfSettled(row, mill_);
      continue;
    }
    Record record;
    if (row.is_frame ||
        !record.ParseFromArray(row.bytes.bytes.data(), static_cast<int>(row.bytes.bytes.size())) ||
        record.fact_case() == Record::FACT_NOT_SET) {
      mill_.Count("bad_row");
      damaged_.insert(row.batch);
      continue;
    }
    Recover(now, row.sequence, record);
  }
  if (!page.last) return;
  sequence_ = durable_ = std::max(sequence_, page.written);
  recovered_ = true;
  if (page.lost_end) {  // of which batch they were, nobody knows
    for (const auto& [id, batch] : mill_.batches) damaged_.insert(id);
  }
  DropBroken(outbox);
  mill_.has_copies = mill_.has_halts = true;
  for (const auto& [id, batch] : mill_.batches) {
    batch->RestBelowFrontier();
    batch->life.SetDeserted(true);  // until somebody speaks for it. R112
    batch->frontier_asked = batch->fresh.allowed();
  }
}

void Intake::Recover(Instant now, uint64_t row, const Record& record) {
  const uint32_t id = record.batch();
  if (record.has_opened() || record.has_forgotten()) {
    const pb::OpenBatch& open = record.has_opened() ? record.opened() : record.forgotten();
    const Token token{open.token_high(), open.token_low()};
    tokens_[token] = id;
    token_of_[id] = token;
    last_batch_ = std::max(last_batch_, id);
    if (record.has_forgotten()) {
      forgotten_[id] = row;
    } else {
      pb::OpenBatch amended = open;
      if (mill_.options.amend_spec) mill_.options.amend_spec(*amended.mutable_spec());
      mill_.Add(id, amended, now);
    }
    return;
  }
  if (record.settled()) return RecoverSettled(id);
  Batch* batch = mill_.Find(id);
  if (batch == nullptr) return mill_.Count("bad_row");
  switch (record.fact_case()) {
    case Record::kAppended:
      batch->blocks.AppendDropped(record.appended().first());  // R203
      if (record.appended().first() != batch->accepted()) break;
      batch->blocks.AppendAbsent(record.appended(), row);  // Refill reads the bytes
      return batch->life.MakeDurable(batch->accepted());
    case Record::kSealed:
      if (record.sealed().tasks() != batch->accepted()) break;
      return batch->life.Seal();
    case Record::kFrontier:
      if (!batch->RecoverFrontier(record.frontier())) break;
      batch->frontier_row = row;
      return;
    case Record::kStarted:
      batch->earlier_end = record.earlier_end();
      return batch->life.Start();
    case Record::kClosed:
      return mill_.Close(*batch, record.closed());
    case Record::kBlamed:
      return batch->troubles.Blame(record.blamed().task(), record.blamed().death());
    case Record::kRestarted:
      batch->restart_rows[record.restarted().task()] = row;
      return batch->troubles.Used(record.restarted().task(), record.restarted().attempt());
    case Record::kSteered:
      if (IsAboutSharing(record.steered()))
        return mill_.SetShared(id, record.steered().action() == pb::SteerBatch::SHARE);
      if (!RecoverSteered(record.steered(), *batch)) break;
      return;
    case Record::kHalted:
      batch->halt.is_durable = true;
      return batch->Halt(record.halted());
    default:
      return mill_.Count("bad_row");
  }
  broken_.insert(id);  // tasks between its rows are missing
}

// A batch that lacks tasks would end without them, or never, and so would one whose seal is lost:
// it is as one that was lost whole, and stays so: what tells of it may not be seen again. R96
void Intake::DropBroken(Outbox& outbox) {
  for (const uint32_t id : std::exchange(damaged_, {})) {
    Batch* batch = mill_.Find(id);
    if (batch == nullptr) continue;
    if (!batch->life.sealed()) broken_.insert(id);
    batch->may_have_run.Add(0, batch->accepted());  // The lost row may be its frontier. R204
  }
  for (const uint32_t id : broken_) {
    const auto found = mill_.batches.find(id);
    if (found == mill_.batches.end() || !found->second->life.live()) continue;
    mill_.Count("R96");
    mill_.notices.push_back("gave up batch " + std::to_string(id) +
                            ": some of its tasks, or the end of its task list, are missing from "
                            "the manifest");
    mill_.Erase(id);
    ForgetToken(id);
    stored_.Delete(id, outbox);
  }
  broken_.clear();
}

}  // namespace fanmill::ventilator
