#include "tests/sim/group_checker.h"

#include <algorithm>
#include <string>

#include "lib/core/task_set.h"

namespace fanmill::sim {

// A simulated client estimates one range of tasks. R221
uint64_t GroupChecker::Stage::RankOf(uint64_t task, uint64_t declared) const {
  const auto& steps = estimates.tasks().step();
  const bool is_estimated = !steps.empty() && task >= steps[0] && task - steps[0] < steps[1];
  return is_estimated ? estimates.rank_us(static_cast<int>(task - steps[0])) : declared;
}

void GroupChecker::OnStart(uint64_t durable_rows) {
  ApplyRows(durable_rows);
  pending_.clear();
  if (durable_rows == 0) stages_.clear();
  for (auto& [batch, stage] : stages_) stage.estimates.Clear();
}

void GroupChecker::OnReceives(const Message& message) {
  if (const auto* durable = std::get_if<JournalDurable>(&message)) ApplyRows(durable->through);
  if (const auto* wire = std::get_if<Wire>(&message)) {
    const v1::Estimates& estimates = wire->envelope->estimates();
    if (stages_.contains(estimates.batch())) stages_.at(estimates.batch()).estimates = estimates;
  }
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
    if (const auto fresh = stage.unsent.extract(task))
      highest = std::max(highest, stage.RankOf(task, fresh.mapped()));
  }
  if (checks_ranks_ && highest != 0) CheckRank(highest);
}

void GroupChecker::CheckRank(uint64_t rank) {
  coverage_.Count("seen.rank_checked");
  for (const auto& [batch, stage] : stages_) {
    const auto is_higher = [rank, &of = stage](const auto& task) {
      return of.RankOf(task.first, task.second) > rank;
    };
    if (stage.has_started && std::ranges::any_of(stage.unsent, is_higher)) {
      checker_.Fail("a task has overtaken a higher rank of batch " + std::to_string(batch));
    }
  }
}

}  // namespace fanmill::sim
