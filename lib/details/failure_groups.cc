#include "lib/details/failure_groups.h"

#include <algorithm>
#include <utility>

#include "lib/core/items_text.h"
#include "lib/details/limits.h"

namespace fanmill {

FailureGroups::Group::Group(pb::FailureGroup from, LinePattern pattern)
    : counts(std::move(from)),
      line(std::move(pattern)),
      key(line.Key()),
      loose_key(line.LooseKey()) {
  counts.clear_line();
}

uint32_t FailureGroups::GroupOf(pb::Status status, int32_t code, std::string_view marked_line) {
  LinePattern line(marked_line);
  const std::string key = line.Key();
  const std::string loose_key = line.LooseKey();
  std::vector<uint32_t> similar;  // their lines differ in numbers
  for (uint32_t i = 0; i < groups_.size(); ++i) {
    Group& group = groups_[i];
    const pb::FailureGroup& counts = group.counts;
    if (counts.mix() != pb::FailureGroup::SAME_LINE || counts.status() != status ||
        counts.code() != code || group.loose_key != loose_key) {
      continue;
    }
    if (group.key == key || group.line.HasOpenNumber()) {
      group.line.Generalise(line);
      return i;
    }
    similar.push_back(i);
  }
  if (groups_.size() >= kGroupsWithLineMax) return MixedGroupOf(status, code);
  if (similar.size() >= kSimilarGroupsMax) {
    for (const uint32_t i : similar) line.Generalise(groups_[i].line);
  }
  return AddGroup(status, code, pb::FailureGroup::SAME_LINE, std::move(line));
}

uint32_t FailureGroups::MixedGroupOf(pb::Status status, int32_t code) {
  for (uint32_t i = 0; i < groups_.size(); ++i) {
    const pb::FailureGroup& counts = groups_[i].counts;
    const bool same = counts.status() == status && counts.code() == code;
    if (same && counts.mix() == pb::FailureGroup::ANY_LINE) return i;
  }
  if (groups_.size() == kFailureGroupsMax) return kFailureGroupsMax - 1;
  const bool is_last = groups_.size() + 1 == kFailureGroupsMax;
  return is_last ? AddGroup(pb::OK, 0, pb::FailureGroup::ANY_CAUSE, LinePattern(""))
                 : AddGroup(status, code, pb::FailureGroup::ANY_LINE, LinePattern(""));
}

uint32_t FailureGroups::AddGroup(pb::Status status, int32_t code, pb::FailureGroup::Mix mix,
                                 LinePattern line) {
  pb::FailureGroup counts;
  counts.set_status(status);
  counts.set_code(code);
  counts.set_mix(mix);
  groups_.emplace_back(std::move(counts), std::move(line));
  return static_cast<uint32_t>(groups_.size() - 1);
}

void FailureGroups::AddAttempt(uint32_t group, uint32_t worker, std::string_view host,
                               std::string_view items) {
  pb::FailureGroup& counts = groups_[group].counts;
  counts.set_repeated(counts.repeated() + 1);
  auto& workers = *counts.mutable_workers();
  const auto found = std::find_if(workers.begin(), workers.end(), [&](const auto& each) {
    return each.number() == worker && each.host() == host;
  });
  if (found == workers.end() && static_cast<size_t>(workers.size()) >= kWorkersPerGroupMax) return;
  pb::WorkerFailures& known = found == workers.end() ? *workers.Add() : *found;
  known.set_number(worker);
  known.mutable_host()->assign(host);
  known.set_repeated(known.repeated() + 1);
  for (const std::string& label : ParseLabels(items)) {
    if (known.items_size() >= kItemsPerWorkerMax) break;
    if (std::ranges::count(known.items(), label) == 0) known.add_items(label);
  }
}

void FailureGroups::TakeBackAttempt(uint32_t group, uint32_t worker) {
  if (group >= groups_.size() || groups_[group].counts.repeated() == 0) return;
  pb::FailureGroup& counts = groups_[group].counts;
  counts.set_repeated(counts.repeated() - 1);
  // Worker numbers are reused, so the newest worker with this number is the likeliest one.
  for (int i = counts.workers_size() - 1; i >= 0; --i) {
    pb::WorkerFailures& known = *counts.mutable_workers(i);
    if (known.number() != worker || known.repeated() == 0) continue;
    known.set_repeated(known.repeated() - 1);
    return known.set_failed(known.failed() + 1);
  }
}

void FailureGroups::AddTask(uint32_t group, uint64_t task, uint32_t attempt) {
  if (group >= groups_.size()) return;
  pb::FailureGroup& counts = groups_[group].counts;
  counts.set_attempt_min(counts.failed() == 0 ? attempt : std::min(counts.attempt_min(), attempt));
  counts.set_attempt_max(std::max(counts.attempt_max(), attempt));
  counts.set_failed(counts.failed() + 1);
  if (static_cast<size_t>(counts.tasks_size()) < kTasksPerGroupMax) counts.add_tasks(task);
}

void FailureGroups::Pack(pb::BatchDetails& details) const {
  for (const Group& group : groups_) {
    pb::FailureGroup& packed = *details.add_failures();
    packed = group.counts;
    packed.set_line(group.line.Marked());
  }
}

void FailureGroups::Load(const pb::BatchDetails& details) {
  for (const pb::FailureGroup& packed : details.failures()) {
    if (groups_.size() < kFailureGroupsMax)
      groups_.emplace_back(packed, LinePattern(packed.line()));
  }
}

}  // namespace fanmill
