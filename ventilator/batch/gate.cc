#include "ventilator/batch/gate.h"

#include <utility>

#include "lib/core/range_algebra.h"

namespace fanmill::ventilator {
namespace {

void AddRanges(const RangeSet& from, RangeSet& to) {
  for (const auto& [begin, end] : from.ranges()) to.Add(begin, end);
}

}  // namespace

bool Gate::Recover(const v1::Frontier& row, uint64_t tasks) {
  RangeSet added;
  RangeSet removed;
  if (!RangeSet::Unpack(row.added(), tasks, &added) ||
      !RangeSet::Unpack(row.removed(), tasks, &removed)) {
    return false;
  }
  AddRanges(added, recovered_);
  recovered_ = Subtract(std::move(recovered_), removed);
  return true;
}

RangeSet Gate::Admit(uint64_t end, RangeSet waiting) {
  waiting = Subtract(std::move(waiting), recovered_);
  AddRanges(Intersect(waiting, unblocked_), passed_);
  waiting = Subtract(std::move(waiting), unblocked_);
  AddRanges(waiting, blocked_);
  recovered_.Remove(0, end);
  admitted_ = end;
  return waiting;
}

void Gate::Pass(const RangeSet& tasks) {
  for (const auto& [begin, end] : tasks.ranges()) blocked_.Remove(begin, end);
  AddRanges(tasks, passed_);
}

v1::Frontier Gate::Write(uint64_t most) {
  while (!passed_.empty() && writing_.size() < most && writing_.range_count() < kRangesPerRowMax) {
    const auto [begin, end] = passed_.TakeRun(most - writing_.size());
    writing_.Add(begin, end);
  }
  v1::Frontier row;
  *row.mutable_added() = writing_.Pack();
  return row;
}

bool Gate::OnDurable(uint64_t through) {
  if (writing_.empty() || through < row_) return false;
  AddRanges(std::exchange(writing_, {}), open_);
  return true;
}

v1::Frontier Gate::Withdraw(RangeSet unstarted) {
  AddRanges(std::exchange(open_, {}), unstarted);
  AddRanges(unstarted, passed_);
  v1::Frontier row;
  if (!unstarted.empty()) *row.mutable_removed() = unstarted.Pack();
  return row;
}

void Gate::Drop(uint64_t begin, uint64_t end) {
  for (RangeSet* place : {&blocked_, &passed_, &writing_, &open_}) place->Remove(begin, end);
}

uint64_t Gate::Next() const {
  for (const RangeSet* place : {&open_, &writing_, &passed_}) {
    if (!place->empty()) return place->ranges().begin()->first;
  }
  return admitted_;
}

int Gate::CountPlaces(uint64_t task) const {
  int places = 0;
  for (const RangeSet* place : {&blocked_, &passed_, &writing_, &open_}) {
    places += place->Contains(task) ? 1 : 0;
  }
  return places;
}

}  // namespace fanmill::ventilator
