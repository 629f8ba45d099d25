#include "ventilator/schedule/idle_causes.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "ventilator/schedule/bids.h"
#include "ventilator/schedule/recalls.h"

namespace fanmill::ventilator {
namespace {

constexpr Duration kScarceKept = Seconds(1);

std::vector<PackedCause> PackCauses(const std::vector<LaneCause>& causes) {
  std::map<std::string_view, RangeSet> by_scarce;
  for (const LaneCause& cause : causes) by_scarce[cause.scarce].Add(cause.batch);
  std::vector<PackedCause> packed;
  packed.reserve(by_scarce.size());
  for (const auto& [scarce, batches] : by_scarce) {
    const pb::Ranges ranges = batches.Pack();
    packed.push_back({std::string(scarce), {ranges.step().begin(), ranges.step().end()}});
  }
  return packed;
}

}  // namespace

void IdleCauses::Update(Instant now, const std::vector<BatchShares*>& waiting,
                        const std::vector<Lane*>& fed, bool is_all_new, Outbox& outbox) {
  ReviewBatches(now);
  const bool is_stale = has_lane_causes_ && (is_all_new || now >= reviewed_ + kScarceKept);
  if (has_news_for_all_ || is_stale || (is_all_new && !waiting.empty())) pacer_.Want();
  if (now >= pacer_.due()) return ReviewAll(now, waiting, outbox);
  for (Lane* lane : fed) {
    if (Review(now, *lane, waiting)) outbox.Send(lane->lease, leases_.Reply(*lane));
  }
}

IdleCauses::Cause IdleCauses::CauseOf(const Batch& batch) const {
  if (!batch.life.IsRunning()) return nullptr;
  if (batch.IsDry()) return &StillBatches::dry;
  if (batch.IsBackingOff()) return &StillBatches::backing_off;
  if (batch.blocked() > 0 && batch.Startable() == 0) return &StillBatches::blocked;
  const bool is_limited = batch.spec.max_running() != 0 && batch.Startable() > 0 &&
                          RoomUnderLimit(batch, lanes_.shares().Find(batch.id)) == 0;
  return is_limited ? &StillBatches::limited : nullptr;
}

void IdleCauses::ReviewBatches(Instant now) {
  next_still_.clear();
  auto before = still_.begin();
  for (const auto& [id, batch] : mill_.active) {
    const Cause cause = CauseOf(*batch);
    if (cause != nullptr) next_still_.emplace_back(id, cause);
    while (before != still_.end() && before->first < id) ++before;
    const Cause was = before != still_.end() && before->first == id ? before->second : nullptr;
    if (cause == was) continue;
    // The end of a batch reaches the workers by the controller's state.
    has_news_for_all_ = has_news_for_all_ || batch->life.IsRunning();
    if (cause == &StillBatches::backing_off || was == &StillBatches::backing_off) {
      mill_.member.News(now);  // People may ask why nothing moves.
    }
  }
  if (next_still_ == still_) return;
  still_.swap(next_still_);
  StillBatches& sets = leases_.still() = {};
  for (auto first = still_.begin(), last = first; first != still_.end(); first = ++last) {
    while (last + 1 != still_.end() && last[1] == std::pair(last->first + 1, last->second)) ++last;
    (sets.*first->second).Add(first->first, uint64_t{last->first} + 1);
  }
}

void IdleCauses::ReviewAll(Instant now, const std::vector<BatchShares*>& waiting, Outbox& outbox) {
  for (BatchShares* shares : waiting) shares->scarce.clear();
  has_lane_causes_ = false;
  reviewed_ = now;
  looks_ = lanes_.all().size();
  int64_t notices = 0;
  for (auto& [token, lane] : lanes_.all()) {
    if (!Review(now, lane, waiting) && !(has_news_for_all_ && lane.ready)) continue;
    outbox.Send(lane.lease, leases_.Reply(lane));
    ++notices;
  }
  has_news_for_all_ = false;
  pacer_.OnPass(now, notices * kNoticePrice + 4 * PriceOfLooks(looks_));
}

// A lane without an idle slot keeps its causes, because they explain no time there.
bool IdleCauses::Review(Instant now, Lane& lane, const std::vector<BatchShares*>& waiting) {
  if (!lane.IsIdle() || !lane.ready || (waiting.empty() && lane.causes.empty())) return false;
  causes_.clear();
  const bool is_reserved = std::ranges::any_of(
      lane.reservations, [](const Reservation& reservation) { return reservation.awaited == 0; });
  if (TakesMore(mill_, lane)) {
    const LaneRoom room(lane);
    looks_ += waiting.size();
    for (BatchShares* shares : waiting) {
      std::string_view scarce;
      const std::optional<Bid> bid = room.BidOf(now, *shares, &scarce);
      if (bid.has_value()) scarce = bid->scarce;
      if (!scarce.empty() && (bid.has_value() || shares->scarce.empty())) shares->scarce = scarce;
      if (is_reserved && bid.has_value() && bid->lack >= Bid::Lack::kCpus) {
        causes_.push_back({shares->batch->id, ""});
      } else if (!scarce.empty()) {
        causes_.push_back({shares->batch->id, std::string(scarce)});
      }
    }
  }
  has_lane_causes_ = has_lane_causes_ || !causes_.empty();
  if (causes_ == lane.causes) return false;
  mill_.Count("R171");
  lane.causes = causes_;
  lane.packed_causes = PackCauses(causes_);
  return true;
}

}  // namespace fanmill::ventilator
