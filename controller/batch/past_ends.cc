#include "controller/batch/past_ends.h"

#include <algorithm>

namespace fanmill::control {
namespace {

bool LoadRanges(const pb::Ranges& packed, RangeSet& into) {
  RangeSet batches;
  if (!RangeSet::Unpack(packed, UINT32_MAX, &batches)) return false;
  for (const auto& [begin, end] : batches.ranges()) into.Add(begin, end);
  return true;
}

}  // namespace

void PastEnds::Add(uint32_t batch, pb::BatchPhase phase) {
  all_.Add(batch);
  if (const auto alike = by_phase_.find(phase); alike != by_phase_.end()) alike->second.Add(batch);
  const auto lowest = [](const auto& entry) {
    return entry.second.empty() ? UINT64_MAX : entry.second.ranges().begin()->first;
  };
  while (range_count() > ranges_max_) {
    std::ranges::min_element(by_phase_, {}, lowest)->second.TakeRun(UINT64_MAX);
  }
}

std::optional<pb::BatchPhase> PastEnds::PhaseOf(uint32_t batch) const {
  for (const auto& [phase, batches] : by_phase_) {
    if (batches.Contains(batch)) return phase;
  }
  return std::nullopt;
}

uint32_t PastEnds::highest() const {
  return all_.empty() ? 0 : static_cast<uint32_t>(all_.ranges().rbegin()->second - 1);
}

size_t PastEnds::range_count() const {
  size_t count = 0;
  for (const auto& [phase, batches] : by_phase_) count += batches.range_count();
  return count;
}

void PastEnds::Save(pb::BygoneFact& fact) const {
  *fact.mutable_ended() = all_.Pack();
  *fact.mutable_done() = by_phase_.at(pb::DONE).Pack();
  *fact.mutable_failed() = by_phase_.at(pb::BATCH_FAILED).Pack();
  *fact.mutable_cancelled() = by_phase_.at(pb::BATCH_CANCELLED).Pack();
}

bool PastEnds::Load(const pb::BygoneFact& fact) {
  return LoadRanges(fact.ended(), all_) && LoadRanges(fact.done(), by_phase_.at(pb::DONE)) &&
         LoadRanges(fact.failed(), by_phase_.at(pb::BATCH_FAILED)) &&
         LoadRanges(fact.cancelled(), by_phase_.at(pb::BATCH_CANCELLED));
}

}  // namespace fanmill::control
