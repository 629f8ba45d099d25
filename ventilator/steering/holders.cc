#include "ventilator/steering/holders.h"

#include <algorithm>
#include <cstdint>

#include "lib/core/range_algebra.h"

namespace fanmill::ventilator {
namespace {

RangeSet HeldIndexes(const Chunk& chunk, uint32_t batch, const RangeSet& tasks) {
  return chunk.batch == batch ? Subtract(chunk.IndexesOf(tasks), chunk.gone) : RangeSet();
}

}  // namespace

bool HoldsAny(const Lane& lane, uint32_t batch, const RangeSet& tasks) {
  const auto holds = [&](const auto& entry) {
    return !HeldIndexes(entry.second, batch, tasks).empty();
  };
  const auto runs = [&](const Lane::Running& running) {
    return running.batch == batch && tasks.Contains(running.task);
  };
  return std::ranges::any_of(lane.chunks, holds) || std::ranges::any_of(lane.running, runs);
}

bool MayHaveCopies(const Batch& batch, const RangeSet& tasks) {
  return batch.copies.stage() != Copies::Stage::kNone &&
         !Intersect(tasks, batch.copies.suspects()).empty();
}

pb::Holder DescribeHolder(Instant now, const Lane& lane) {
  pb::Holder holder;
  holder.set_name(lane.name);
  holder.set_silent_us(static_cast<uint64_t>(std::max(now - lane.heard, Duration{0}).count()));
  return holder;
}

}  // namespace fanmill::ventilator
