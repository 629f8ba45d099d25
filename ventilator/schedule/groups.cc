#include "ventilator/schedule/groups.h"

#include <algorithm>

namespace fanmill::ventilator {
namespace {

// A task goes to a near lane in advance only if so many wait for each slot of the lane,
constexpr uint64_t kWaitingPerSlotMin = 16;
// and if its rank exceeds theirs by at most this. A higher rank means a long or a critical task.
constexpr uint64_t kRankLeadUsMax = 50'000;

struct RankedBid {
  const Bid* bid;
  uint64_t rank;
};

// A worker may bring back a task that the manifest has lost.
uint64_t RankOfTask(const Batch& batch, uint64_t task) {
  return task < batch.accepted() ? batch.blocks.Rank(task) : 0;
}

// A retry goes before the fresh tasks of its batch, so it inherits their rank.
uint64_t RankOfBid(const Bid& bid) {
  Batch& batch = bid.batch();
  const uint64_t rank = RankOfTask(batch, bid.next.task);
  if (bid.next.from == NextTask::From::kFresh || !batch.blocks.costs_vary()) return rank;
  const LookAhead::Entry* fresh = batch.fresh.PeekLongest();
  return fresh == nullptr ? rank : std::max(rank, fresh->cost_us);
}

// A task that insists or avoids items waits for other room than its peers. R54, R167, R201
bool CompetesByRank(const Bid& bid) {
  return bid.batch().spec.group() != 0 && !bid.insists && (bid.fits() || bid.barred == nullptr);
}

bool MayUseLane(Instant now, const Bid& bid) {
  return bid.fits() ||
         bid.shares->reserved.size() < ReservationsMax(now, *bid.shares, bid.batch().Startable());
}

bool ArePeers(const Bid& a, const Bid& b) {
  const Batch& first = a.batch();
  const Batch& second = b.batch();
  return a.cpus == b.cpus && a.memory_bytes == b.memory_bytes &&
         a.shares->owner == b.shares->owner && first.spec.group() == second.spec.group() &&
         first.spec.priority() == second.spec.priority() &&
         first.needs.amounts == second.needs.amounts && first.needs.on == second.needs.on &&
         first.needs.not_on == second.needs.not_on;
}

}  // namespace

bool DropLowerRanks(Instant now, const std::vector<Bid>& kept, std::vector<Bid>& bids) {
  std::vector<RankedBid> leaders;
  std::vector<const BatchShares*> losers;
  const auto enter = [&](const Bid& bid) {
    RankedBid entrant{&bid, RankOfBid(bid)};
    const auto leader = std::ranges::find_if(
        leaders, [&bid](const RankedBid& each) { return ArePeers(*each.bid, bid); });
    if (leader == leaders.end()) return leaders.push_back(entrant);
    if (entrant.rank > leader->rank) std::swap(entrant, *leader);
    entrant.bid->shares->waits_since = now;  // This wait does not make the batch overdue.
    losers.push_back(entrant.bid->shares);
  };
  for (const Bid& bid : kept) {
    if (CompetesByRank(bid)) enter(bid);
  }
  for (const Bid& bid : bids) {
    if (CompetesByRank(bid) && MayUseLane(now, bid)) enter(bid);
  }
  std::ranges::sort(losers);
  const auto has_lost = [&](const Bid& bid) {
    return std::ranges::binary_search(losers, bid.shares);
  };
  return std::erase_if(bids, has_lost) > 0;
}

bool NeedsFreeSlot(const Batch& batch, uint64_t task, const Lane& lane) {
  if (batch.spec.group() == 0) return false;
  const bool is_mass =
      batch.costs.HasProvedShort() && batch.Left() >= kWaitingPerSlotMin * lane.slots;
  if (!is_mass && !IsFarFor(lane, batch)) return true;
  const uint64_t lead_us_max = std::max(kRankLeadUsMax, LongTaskNs(lane) / 1000);
  // The middle of the heap is a leaf, so it stands for the mass of the waiting tasks.
  const std::vector<LookAhead::Entry>& ahead = batch.fresh.ahead().entries();
  return !ahead.empty() && RankOfTask(batch, task) > ahead[ahead.size() / 2].cost_us + lead_us_max;
}

pb::Envelope AnswerEstimates(Mill& mill, const pb::Estimates& estimates) {
  Batch* const batch = mill.Find(estimates.batch());
  if (batch != nullptr && batch->life.live() && !batch->IsGang() &&
      batch->blocks.SetEstimates(Estimates(estimates))) {
    batch->fresh.OnNewRanks();
    mill.Activate(*batch);  // The controller has to hear the new mean.
    mill.feed_all = true;
    mill.Count("R221");
  }
  pb::Envelope envelope = mill.NewEnvelope();
  envelope.mutable_estimated()->set_request(estimates.request());
  return envelope;
}

}  // namespace fanmill::ventilator
