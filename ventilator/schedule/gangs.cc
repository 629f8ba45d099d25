#include "ventilator/schedule/gangs.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>

#include "ventilator/schedule/loans.h"
#include "ventilator/schedule/recalls.h"

namespace fanmill::ventilator {
namespace {

constexpr uint64_t kLooksOfGang = 8;  // Sorting one gang, or judging one bid, costs so many looks.
constexpr Duration kPriceOfReview = Millis(1);  // A waiting gang must not slow down short tasks.

uint32_t PartsOf(const BatchShares& gang) { return gang.batch->gang.parts; }

bool IsReadyToStart(const Batch& gang) {
  return HasTasksToStart(gang) && gang.life.sealed() && gang.fresh.next() == 0 &&
         gang.accepted() == gang.gang.parts && gang.states.cancels().empty();
}

// Gangs of the same kind find the same room, unless one of them has reserved some.
auto KindOf(const BatchShares& gang) {
  const Batch& batch = *gang.batch;
  return std::tuple(batch.needs, PartsOf(gang), gang.owner->name, batch.spec.priority(),
                    batch.spec.caller(), batch.costs.TimeWantedNs(0), batch.spec.timeout_us(),
                    gang.reserved.empty() ? 0 : batch.id);
}

// The ports follow from the batch's number if they can. A part that an earlier gang has left on a
// silent host then rarely has the same ones. REQUIRES: a port is free.
uint32_t TakePort(uint32_t batch, std::set<uint32_t>& free) {
  const auto next = free.lower_bound(kFirstGangPort + 2 * (batch % kRunningGangsMax));
  return free.extract(next == free.end() ? free.begin() : next).value();
}

}  // namespace

bool Gangs::Enlist(const BatchShares& gang) {
  pacer_.Want();
  return Gathers(gang.batch->id) || committed_.contains(gang.batch->id);
}

// Further lanes help if the first ones stay busy. A second lane of a host is such a further one.
bool Gangs::MayReserve(Instant now, const Lane& lane, const Bid& bid) const {
  BatchShares& gang = *bid.shares;
  if (!Gathers(gang.batch->id)) return false;
  const HostsOfParts& names = gang.batch->gang.hosts;
  const std::string_view host = names.Of(lane.host);
  std::set<std::string_view> hosts;
  uint64_t others = 0;
  for (const uint64_t token : gang.reserved) {
    if (token == lane.token) continue;
    const Lane& other = *lanes_.ByToken(token);
    hosts.insert(names.Of(other.host));
    ++others;
    if (names.Of(other.host) != host) continue;
    const LaneRoom room(other);
    if (const auto there = room.BidOf(now, gang); there.has_value() && there->HasRoom())
      return false;
  }
  const uint64_t wanted = ReservationsMax(now, gang, PartsOf(gang));
  return bid.HasRoom() || (hosts.contains(host) ? others - hosts.size() + PartsOf(gang) < wanted
                                                : hosts.size() < wanted);
}

Gangs::Decisions Gangs::Review(Instant now, const std::vector<BatchShares*>& waiting) {
  Decisions decisions;
  looks_ = mill_.active.size();
  ReviewCommitted(now, decisions);
  ReviewWaiting(now, waiting, decisions);
  pacer_.OnPass(now, kPriceOfReview + PriceOfLooks(looks_));
  return decisions;
}

void Gangs::ReviewCommitted(Instant now, Decisions& decisions) {
  if (committed_.empty()) return;
  std::set<uint32_t> ports = FreePorts();
  std::erase_if(committed_, [&](uint32_t id) {
    BatchShares* const gang = lanes_.shares().Find(id);
    if (gang == nullptr) return true;  // It is cancelled.
    const auto has_room = [&](uint64_t lane) {
      return HasRoom(now, *lanes_.ByToken(lane), *gang, {});
    };
    if (!IsReadyToStart(*gang->batch) || ports.empty() || gang->awaited < PartsOf(*gang) ||
        !std::ranges::all_of(gang->reserved, has_room)) {
      mill_.Count("gang_gathers_again");
      ReleaseAll(*gang);
      return decisions.has_changed_room = true;
    }
    if (!gang->batch->HasWork()) return false;
    decisions.starts.push_back(MakeStart(*gang, TakePort(id, ports)));
    return true;
  });
}

void Gangs::ReviewWaiting(Instant now, const std::vector<BatchShares*>& waiting,
                          Decisions& decisions) {
  const std::vector<BatchShares*> gangs = InOrderOfTurns(waiting);
  const size_t ports = gangs.empty() ? 0 : FreePorts().size();
  std::map<decltype(KindOf(*gangs[0])), GangWait> waits;
  uint32_t first = 0;
  uint32_t callee = 0;
  for (BatchShares* gang : gangs) {
    const auto [known, is_new_kind] = waits.try_emplace(KindOf(*gang));
    GangWait& wait = known->second;
    wait.lacks_ports = committed_.size() >= ports;
    if (is_new_kind) {
      Survey survey = SurveyLanes(now, *gang, waiting);
      if (survey.with_room.size() >= PartsOf(*gang) && !wait.lacks_ports) {
        survey.with_room.resize(PartsOf(*gang));
        Commit(now, *gang, survey.with_room);
        if (first == 0) gathering_ = 0;
        if (first == 0 || callee_ == gang->batch->id) callee_ = 0;
        decisions.has_changed_room = true;
        return;  // The turns have changed, and the next auctions bring another review.
      }
      wait.suiting_hosts = survey.suiting_hosts;
      wait.has_twins = survey.has_twins;
      wait.hosts_with_room = static_cast<uint32_t>(survey.with_room.size());
    }
    wait.behind = first;
    const bool may_gather = !wait.lacks_ports && wait.suiting_hosts >= PartsOf(*gang);
    if (may_gather && first == 0) {
      first = gang->batch->id;
    } else if (may_gather && callee == 0 && is_new_kind &&
               MayAwaitCaller(now, lanes_, *lanes_.shares().Find(first), *gang->batch)) {
      callee = gang->batch->id;
    }
    // A user who has just submitted the gang should see the reason at once.
    if (std::exchange(gang->batch->gang.wait, wait).suiting_hosts != wait.suiting_hosts)
      mill_.member.News(now);
  }
  if (gathering_ == first && callee_ == callee) return;
  if (first != 0) mill_.Count(callee != 0 ? "gang_gathers_as_callee" : "R287");
  gathering_ = first;
  callee_ = callee;
  decisions.has_changed_room = true;
}

// The gathering stays with its owner, and then passes to the owner that has waited longest. A gang
// that other work outranks comes last, because it might gather for as long as that work lasts.
std::vector<BatchShares*> Gangs::InOrderOfTurns(const std::vector<BatchShares*>& waiting) {
  std::map<const OwnerShares*, int32_t> running_priority;
  for (const BatchShares* other : waiting) {
    if (other->tasks == 0) continue;
    int32_t& highest = running_priority[other->owner];
    highest = std::max(highest, other->batch->spec.priority());
  }
  std::vector<BatchShares*> gangs;
  for (const auto& [id, batch] : mill_.active) {
    if (!batch->IsGang() || committed_.contains(id) || batch->gang.port != 0) continue;
    if (IsReadyToStart(*batch)) gangs.push_back(&lanes_.shares().Of(*batch));
  }
  const BatchShares* const current = lanes_.shares().Find(gathering_);
  std::ranges::sort(gangs, {}, [&](const BatchShares* gang) {
    const int32_t priority = gang->batch->spec.priority();
    return std::tuple(priority < running_priority[gang->owner],
                      current == nullptr || gang->owner != current->owner, gang->owner->last_gang,
                      std::string_view(gang->owner->name), -priority, gang != current,
                      gang->batch->id);
  });
  looks_ += kLooksOfGang * gangs.size();
  return gangs;
}

Gangs::Survey Gangs::SurveyLanes(Instant now, BatchShares& gang,
                                 const std::vector<BatchShares*>& waiting) {
  // A later lane may connect two hosts, so all merges come before the choice.
  HostsOfParts& names = gang.batch->gang.hosts = {};
  std::map<std::string_view, std::string_view> by_address;
  std::vector<Lane*> suiting;
  for (auto& [token, lane] : lanes_.all()) {
    if (!MayRunPart(now, lane, *gang.batch)) continue;
    suiting.push_back(&lane);
    names.Merge(by_address.try_emplace(lane.address, lane.host).first->second, lane.host);
  }

  std::map<std::string_view, Lane*> by_host;  // null: no lane there has room
  const auto rank = [&gang](const Lane* lane) {
    return std::pair(!lane->IsReservedFor(gang), lane->cpus);
  };
  for (Lane* lane : suiting) {
    Lane*& best = by_host[names.Of(lane->host)];
    const bool is_better = best == nullptr || rank(lane) < rank(best);
    if (is_better && HasRoom(now, *lane, gang, waiting)) best = lane;
  }
  looks_ += lanes_.all().size();
  const bool has_twins = names.has_merged() || by_address.size() > by_host.size();
  Survey survey{static_cast<uint32_t>(by_host.size()), has_twins, {}};
  for (const auto& [host, lane] : by_host) {
    if (lane != nullptr) survey.with_room.push_back(lane);
  }
  std::ranges::stable_sort(survey.with_room, {}, rank);
  return survey;
}

// A part must not take the room that another batch waits for, except as a loan. It passes the
// batches that came after its own reservation, and all of them once it is committed.
bool Gangs::HasRoom(Instant now, const Lane& lane, BatchShares& gang,
                    const std::vector<BatchShares*>& waiting) {
  if (!lane.IsIdle() || !TakesMoreSoon(mill_, lane) || !SpoolHasRoom(lane)) return false;
  LaneRoom room(lane);
  std::vector<BatchShares*> rivals;
  bool has_passed = gang.awaited > 0;
  for (const Reservation& each : lane.reservations) {
    if (each.shares == &gang) {
      has_passed = true;
    } else if (each.awaited == 0) {
      if (!has_passed) rivals.push_back(each.shares);
    } else if (const std::optional<Bid> bid = room.BidOf(now, *each.shares)) {
      room.SetAside(*bid, each.awaited);
    }
  }
  looks_ += kLooksOfGang;
  const std::optional<Bid> part = room.BidOf(now, gang);
  if (!part.has_value() || !part->HasRoom()) return false;
  if (!has_passed) {
    std::ranges::copy_if(waiting, std::back_inserter(rivals), [&](const BatchShares* other) {
      return other != &gang && other->awaited == 0 && !lane.IsReservedFor(*other);
    });
  }
  return std::ranges::all_of(rivals, [&](BatchShares* rival) {
    looks_ += kLooksOfGang;
    const std::optional<Bid> bid = room.BidOf(now, *rival);
    if (!bid.has_value() || (bid->HasRoom() && !lane.IsReservedFor(*rival))) return true;
    return !room.Blocks(*bid, *part) || JudgeLoan(now, lanes_, lane, *bid, *part) == Loan::kGranted;
  });
}

void Gangs::Commit(Instant now, BatchShares& gang, const std::vector<Lane*>& lanes) {
  if (!Gathers(gang.batch->id)) mill_.Count("gang_needs_no_gathering");
  ReleaseAll(gang);
  const Amounts& part = gang.batch->needs.amounts;
  for (Lane* lane : lanes)
    lanes_.shares().Reserve(*lane, {&gang, SlotsOf(*lane, part.cpus, part.memory_bytes), 1, now});
  committed_.insert(gang.batch->id);
  gang.owner->last_gang = ++commits_;
  gang.batch->gang.wait = {PartsOf(gang), PartsOf(gang)};
}

Gangs::Start Gangs::MakeStart(BatchShares& gang, uint32_t port) {
  mill_.Count("R284");
  Start start{&gang, {}, {}};
  for (const uint64_t token : gang.reserved) start.lanes.push_back(lanes_.ByToken(token));
  std::ranges::sort(start.lanes, {}, &Lane::host);
  for (const Lane* lane : start.lanes) {
    start.place.add_hosts(lane->host);
    start.place.add_addresses(lane->address);
  }
  start.place.set_port(gang.batch->gang.port = port);
  for (std::string& key = *start.place.mutable_key(); key.size() < kGangKeyBytes;) {
    const uint64_t drawn = mill_.options.draw_token ? mill_.options.draw_token() : random_.Next();
    key.push_back(static_cast<char>(drawn));
  }
  return start;
}

void Gangs::ReleaseAll(const BatchShares& gang) {
  while (!gang.reserved.empty())
    lanes_.shares().Release(*lanes_.ByToken(*gang.reserved.begin()), gang);
}

// Returns no port while a gang from before a restart may run on unknown ones.
std::set<uint32_t> Gangs::FreePorts() const {
  std::set<uint32_t> ports;
  for (uint32_t i = 0; i < kRunningGangsMax; ++i) ports.insert(ports.end(), kFirstGangPort + 2 * i);
  for (const auto& [id, batch] : mill_.active) {
    if (!batch->IsGang() || !batch->life.live()) continue;
    if (batch->gang.port == 0 && batch->waiting.resting() > 0) return {};
    ports.erase(batch->gang.port);
  }
  return ports;
}

}  // namespace fanmill::ventilator
