#include "worker/batch_table.h"

#include <utility>

#include "lib/command/task_environment.h"
#include "lib/core/handlers.h"
#include "lib/core/task_set.h"

namespace fanmill::worker {
namespace {

constexpr uint64_t kWaitingPerWord = 4;  // tasks that wait here, for each that a word tells of
// Ranges of dead batches that are remembered; beyond it the oldest are forgotten.
constexpr uint64_t kDeadRangesMax = 65536;

}  // namespace

void BatchTable::Prepare(Instant now, uint32_t batch, Outbox& outbox) {  // R25
  if (SpecOf(batch) != nullptr || requests_.contains(batch)) return;
  context_.Count("R25");
  requests_[batch] = {now, context_.options.ask_every};
  AskSpecs(now, true, outbox);
}

void BatchTable::AskSpecs(Instant now, bool has_lane, Outbox& outbox) {
  specs_due_ = kNever;
  if (!has_lane) return;  // a grant makes them due
  for (auto& [batch, request] : requests_) {
    if (now >= request.due) {
      pb::Envelope envelope = NewEnvelope(context_.member.identity());
      envelope.mutable_spec_request()->set_batch(batch);
      envelope.set_takes_slices(true);  // R249
      outbox.Send(PeerId{Channel::kLease}, std::move(envelope));
      request = {now + request.wait, std::min(request.wait * 2, context_.options.lease / 2)};
    }
    specs_due_ = std::min(specs_due_, request.due);
  }
}

void BatchTable::OnGrant(Instant now) {
  specs_due_ = now;
  for (auto& [batch, request] : requests_) request = {now, context_.options.ask_every};
}

bool BatchTable::OnSpec(const pb::SpecReply& reply) {
  if (requests_.erase(reply.batch()) == 0) return false;
  if (reply.unknown()) return true;
  Record& record = records_[reply.batch()];
  pb::Spec spec = reply.spec();
  AddCallerVariables(context_.options.environment, context_.options.store_keys, spec);
  if (spec.is_confined())
    AddConfinedVariables(context_.options.homes + spec.owner(), context_.options.confined_path,
                         spec);
  record.spec = std::make_shared<const pb::Spec>(std::move(spec));
  record.numbers = TaskNumbers(reply.spec().numbers());
  return true;
}

const pb::Spec* BatchTable::SpecOf(uint32_t batch) const {
  const auto found = records_.find(batch);
  return found == records_.end() ? nullptr : found->second.spec.get();
}

std::shared_ptr<const pb::Spec> BatchTable::Hand(uint32_t batch) {
  Record& record = records_.at(batch);
  record.ran = true;
  return record.spec;
}

void BatchTable::AddWord(Instant now, const HeldChunk& chunk, uint32_t tasks, uint32_t failed,
                         Duration run, uint32_t idle_slots) {
  if (tasks == 0) return;
  Word& word = words_[chunk.batch()];
  if (chunk.finished() && !chunk.forsaken && chunk.returned.empty()) {
    word.chunks.push_back(chunk.id());
  }
  word.tasks += tasks;
  word.failed += failed;
  word.run_us += static_cast<uint64_t>(std::max<int64_t>(0, run.count()));
  // While much more waits here than has ended, nobody needs to hear of it for more to come in time.
  const uint64_t waiting = held_.WaitingOf(chunk.batch());
  const bool hungry = idle_slots > 0 && waiting == 0;
  const bool worth_it = word.tasks * kWaitingPerWord >= waiting;
  const Duration patience =
      worth_it ? context_.options.finished_every : context_.options.flush_every;
  words_due_ = std::min(words_due_, hungry ? now : now + patience);
}

void BatchTable::AddItems(const HeldChunk& chunk, bool is_ok) {
  Word& word = words_.at(chunk.batch());
  (is_ok ? word.ok_items : word.failed_items).push_back(chunk.items);
}

void BatchTable::SayFinished(Instant now, bool has_lane, uint32_t idle_slots, Outbox& outbox) {
  if (now < words_due_) return;
  words_due_ = kNever;
  if (!has_lane) return words_.clear();
  for (const auto& [batch, word] : std::exchange(words_, {})) {
    pb::Envelope envelope = NewEnvelope(context_.member.identity());
    pb::Finished& finished = *envelope.mutable_finished();
    finished.set_batch(batch);
    envelope.set_stamp(stamps_.Of(batch));
    PackDeltas(word.chunks, finished.mutable_chunks());
    finished.set_tasks(word.tasks);
    finished.set_failed(word.failed);
    finished.set_run_us(word.run_us);
    for (const std::string& items : word.ok_items) finished.add_ok_items(items);
    for (const std::string& items : word.failed_items) finished.add_failed_items(items);
    finished.set_idle_slots(idle_slots);
    outbox.Send(PeerId{Channel::kLease}, std::move(envelope));
  }
}

bool BatchTable::Kill(Instant now, uint32_t batch, uint64_t generation) {
  Record& record = records_[batch];
  const bool was_alive = !IsDead(batch);
  if (was_alive) {
    dead_.Add(batch);
    killed_after_ = context_.member.newest();
    if (dead_.range_count() > kDeadRangesMax) dead_.TakeRun(UINT64_MAX);
    words_.erase(batch);
    record.stopping = record.ran;
  }
  if (record.owed != generation && !record.stopping) context_.member.News(now);  // a new receipt
  record.owed = generation;  // A controller with an older book may give a lower one.
  return was_alive;
}

bool BatchTable::CloseTools(uint32_t batch) {  // R207
  const pb::Spec* const spec = SpecOf(batch);
  if (spec == nullptr || !spec->awaits_tools() || spec->handler() != kToolHandler) return false;
  Record& record = records_.at(batch);
  if (!record.ran || IsDead(batch)) return false;
  context_.Count("R207");
  record.stopping = true;
  return true;
}

void BatchTable::Stopped(Instant now, uint32_t batch) {
  if (!IsStopping(batch)) return;
  Record& record = records_.at(batch);
  record.stopping = false;
  // The heartbeat has a new receipt, or the account that has waited for the tools.
  if (record.owed.has_value() || !IsDead(batch)) context_.member.News(now);
}

bool BatchTable::IsStopping(uint32_t batch) const {
  return records_.contains(batch) && records_.at(batch).stopping;
}

void BatchTable::AddReceipts(pb::Heartbeat& heartbeat) const {
  for (const auto& [batch, record] : records_) {
    if (!record.owed.has_value() || record.stopping) continue;
    pb::Receipt& receipt = *heartbeat.add_receipts();
    receipt.set_batch(batch);
    receipt.set_stamp(stamps_.Of(batch));
    receipt.set_generation(*record.owed);
  }
}

void BatchTable::ForgetOthers(const RangeSet& listed, const RangeSet& in_use) {
  std::erase_if(requests_, [&](const auto& entry) { return !in_use.Contains(entry.first); });
  for (auto next = records_.begin(); next != records_.end();) {
    const auto entry = next++;
    auto& [batch, record] = *entry;
    if (!listed.Contains(batch)) record.owed.reset();
    if (in_use.Contains(batch)) continue;
    record = {.stopping = record.stopping};
    if (!record.stopping) records_.erase(entry);
  }
}

}  // namespace fanmill::worker
