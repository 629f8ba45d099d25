#include "tests/sim/group_checker.h"

#include <algorithm>
#include <string>

#include "lib/core/task_set.h"

namespace fanmill::sim {

void GroupChecker::OnStart(uint64_t durable_rows) {
  ApplyRows(durable_rows);
  pending_.clear();
  if (durable_rows == 0) stages_.clear();
}

void GroupChecker::OnReceives(const Message& message) {
  if (const auto* durable = std::get_if<JournalDurable>(&message)) ApplyRows(durable->through);
}

void GroupChecker::OnSends(const Message& message) {
  if (const auto* write = std::get_if<JournalWrite>(&message)) {
    if (!pending_[write->sequence].ParseFromString(write->record)) pending_.erase(write->sequence);
  } else if (const auto* wire = std::get_if<Wire>(&message)) {
    const v1::TaskChunk& chunk = wire->envelope->tasks();
    if (stages_.contains(chunk.batch())) CheckChunk(chunk, stages_.at(chunk.batch()));
  }
}

void GroupChecker::ApplyRows(uint64_t through) {
  for (auto row = pending_.begin(); row != pending_.end() && row->first <= through;
       row = pending_.erase(row)) {
    const v1::ManifestRecord& record = row->second;
    if (record.opened().spec().group() != 0) stages_.try_emplace(record.batch());
    if (!record.has_appended() || !stages_.contains(record.batch())) continue;
    Stage& stage = stages_.at(record.batch());
    uint64_t task = record.appended().first();
    stage.durable = task + record.appended().count();
    for (const uint64_t rank : record.appended().cost_us()) stage.unsent[task++] = rank;
  }
}

void GroupChecker::CheckChunk(const v1::TaskChunk& chunk, Stage& stage) {
  coverage_.Count("seen.chunk_of_group");
  stage.has_started = true;
  uint64_t highest = 0;
  for (const uint64_t task : Unpack(chunk.tasks())) {
    if (task >= stage.durable) {
      checker_.Fail("task " + std::to_string(task) + " of a group was sent before it was durable");
    }
    if (const auto fresh = stage.unsent.extract(task)) highest = std::max(highest, fresh.mapped());
  }
  if (checks_ranks_ && highest != 0) CheckRank(highest);
}

void GroupChecker::CheckRank(uint64_t rank) {
  coverage_.Count("seen.rank_checked");
  const auto is_higher = [rank](const auto& task) { return task.second > rank; };
  for (const auto& [batch, stage] : stages_) {
    if (stage.has_started && std::ranges::any_of(stage.unsent, is_higher)) {
      checker_.Fail("a task has overtaken a higher rank of batch " + std::to_string(batch));
    }
  }
}

}  // namespace fanmill::sim
