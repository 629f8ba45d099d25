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

void PastEnds::AddStandIns(const pb::BatchReport& report) {
  const auto inherited = stands_for_.extract(report.batch());
  const pb::Order& order = report.order();
  const bool may_have_skipped = report.phase() == pb::BATCH_FAILED && order.after_each() != 0;
  if (report.cancel_reason().empty() && !may_have_skipped) return;
  RangeSet ended = inherited.empty() ? RangeSet() : inherited.mapped();
  ended.Add(report.batch());
  const auto add = [&](uint32_t earlier) {
    std::vector<uint32_t> stand_ins = StandInsOf(earlier);
    if (earlier != 0 && !Contains(earlier)) stand_ins.push_back(earlier);
    for (const uint32_t stand_in : stand_ins) {
      for (const auto& [begin, end] : ended.ranges()) stands_for_[stand_in].Add(begin, end);
    }
  };
  std::ranges::for_each(order.after(), add);
  std::ranges::for_each(order.after_any(), add);
  add(order.after_each());
}

std::vector<uint32_t> PastEnds::StandInsOf(uint32_t batch) const {
  std::vector<uint32_t> stand_ins;
  for (const auto& [earlier, ended] : stands_for_) {
    if (ended.Contains(batch)) stand_ins.push_back(earlier);
  }
  return stand_ins;
}

void PastEnds::Save(pb::BygoneFact& fact) const {
  for (const auto& [earlier, ended] : stands_for_) {
    if (Contains(earlier)) continue;
    pb::EndedFollowers& followers = *fact.add_followers();
    followers.set_earlier(earlier);
    *followers.mutable_batches() = ended.Pack();
  }
  *fact.mutable_ended() = all_.Pack();
  PackPhases(fact);
}

bool PastEnds::Load(const pb::BygoneFact& fact) {
  for (const pb::EndedFollowers& followers : fact.followers()) {
    if (!LoadRanges(followers.batches(), stands_for_[followers.earlier()])) return false;
  }
  return LoadRanges(fact.ended(), all_) && LoadRanges(fact.done(), by_phase_.at(pb::DONE)) &&
         LoadRanges(fact.failed(), by_phase_.at(pb::BATCH_FAILED)) &&
         LoadRanges(fact.cancelled(), by_phase_.at(pb::BATCH_CANCELLED));
}

}  // namespace fanmill::control
