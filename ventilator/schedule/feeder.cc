#include "ventilator/schedule/feeder.h"

#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "lib/core/needs.h"
#include "ventilator/schedule/closing.h"
#include "ventilator/schedule/groups.h"
#include "ventilator/schedule/loans.h"
#include "ventilator/schedule/tool_turns.h"

namespace fanmill::ventilator {
namespace {

// The bids for unchanged room are repeated after this time, because the shares change.
constexpr Duration kUnsoldKept = Millis(500);
constexpr uint64_t kLooksOfRoom = 8;  // Summing a lane's room costs as much as so many looks.
constexpr uint64_t kLooksOfBid = 2;

uint64_t StartableNow(const BatchShares& shares) {
  return std::min(shares.batch->Startable(), RoomUnderLimit(*shares.batch, &shares));
}

// Returns the number of lanes that may keep room for the batch.
uint64_t LanesWanted(Instant now, const BatchShares& shares) {
  return ReservationsMax(now, shares, StartableNow(shares));
}

// A task that gathers items keeps no CPU and no memory back.
double SlotsKept(const Bid& bid) { return bid.lack == Bid::Lack::kItems ? 0 : bid.slots; }

bool NeedsShare(const BatchShares* shares) { return shares->batch->needs.amounts.shares > 1; }

bool HasItemToShare(const Lane& lane, const std::vector<BatchShares*>& waiting) {
  const LaneRoom room(lane);
  return std::ranges::any_of(waiting, [&room](const BatchShares* each) {
    return NeedsShare(each) && room.FreeItems(each->batch->needs.amounts.shared) > 0;
  });
}

}  // namespace

bool Feeder::Feed(Instant now, Outbox& outbox) {
  std::vector<uint64_t> hungry = lanes_.TakeHungry();
  if (!mill_.feed_all && hungry.empty() && now < NextDeadline()) return false;
  lanes_.NoteWishes(now);
  std::ranges::sort(hungry);
  hungry.erase(std::unique(hungry.begin(), hungry.end()), hungry.end());
  fed_.clear();
  for (const uint64_t token : hungry) {
    Lane* lane = lanes_.ByToken(token);
    if (lane == nullptr) continue;
    lanes_.shares().Recount(now, *lane);
    // Most acks and reports free no room. A task that runs alone waits for the last ack.
    if (now >= lane->unsold_until || lane->chunks.empty()) fed_.push_back(lane);
  }
  ListWaiting(now, outbox);
  if (std::exchange(mill_.feed_all, false)) all_lanes_.Want();
  if (now < all_lanes_.due()) {
    for (Lane* lane : fed_) FeedFull(now, *lane, outbox);
  }
  const auto is_new = [](const BatchShares* shares) { return shares->is_new; };
  if (std::ranges::any_of(waiting_.all(), is_new)) all_lanes_.Want();
  const bool feeds_all = now >= all_lanes_.due();
  if (feeds_all) FeedAll(now, outbox);
  ReleaseUnwanted(now, outbox);
  if (now >= gangs_.due()) StartGangs(now, outbox);
  causes_.Update(now, waiting_.all(), fed_, feeds_all || waiting_.has_shrunk(), outbox);
  recalls_.RecallForIdle(now, outbox);
  waits_due_ = gangs_.due();
  for (const auto& [id, batch] : mill_.active) {
    waits_due_ = std::min({waits_due_, batch->waiting.back_off().due(), batch->hosts.due()});
    batch->MeasureInput(now);
  }
  return true;
}

uint64_t Feeder::IdleSlots(const Batch& batch) {
  const BatchShares* shares = lanes_.shares().Find(batch.id);
  return shares == nullptr || mill_.sink_room == 0 ? 0 : shares->awaited;
}

// ---- batches ------------------------------------------------------------------------------------

void Feeder::EndWaits(Instant now, Batch& batch, Outbox& outbox) {
  if (batch.waiting.EndBackOff(now)) mill_.feed_all = true;  // R108
  if (batch.troubles.MayRaiseMemory() &&                     // R167
      batch.troubles.SetLargestWorker(mill_.ready_hosts.LargestMemory(batch.needs))) {
    for (const uint64_t task : batch.troubles.Raised()) batch.waiting.Resize(task);
    mill_.feed_all = true;
  }
  if (batch.hosts.HasNotices()) {
    for (const std::string& notice : batch.hosts.TakeNotices())
      mill_.notices.push_back("batch " + std::to_string(batch.id) + ": " + notice);
    mill_.member.News(now);  // `fanmill status` shows it
  }
  if (!batch.hosts.Advance(now)) return;
  mill_.feed_all = true;
  for (const std::string& host : batch.hosts.TakeSetAside()) {
    if (batch.hosts.Share(now, host) == 0) recalls_.RecallFrom(host, batch.id, outbox);
  }
}

void Feeder::ListWaiting(Instant now, Outbox& outbox) {
  waiting_.Begin();
  gangs_.BeginList();
  // A batch that shares a limit has to see the resting tasks of the others. R163
  for (const auto& [id, batch] : mill_.active) {
    if (batch->spec.max_running() != 0 && batch->life.IsRunning()) lanes_.shares().Of(*batch);
  }
  for (const auto& [id, batch] : mill_.active) {
    EndWaits(now, *batch, outbox);
    if (!HasTasksToStart(*batch)) continue;
    BatchShares& shares = lanes_.shares().Of(*batch);
    if (RoomUnderLimit(*batch, &shares) == 0) continue;  // R163
    if (!batch->IsGang() || gangs_.Enlist(shares)) waiting_.Add(now, shares);
  }
  waiting_.Finish(lanes_.shares().cluster());
}

// ---- lanes --------------------------------------------------------------------------------------

// Idle slots come first. Shares take the free items of all lanes before they join teams. R240
void Feeder::FeedAll(Instant now, Outbox& outbox) {
  looks_ = 0;
  if (std::ranges::any_of(waiting_.all(), NeedsShare))
    FeedRounds(now, Round::kItemsToShare, outbox);
  const auto is_remote = [](const auto* shares) {
    return shares->batch->spec.files().has_remote();
  };
  if (std::ranges::any_of(waiting_.all(), is_remote)) FeedLeastBusy(now, outbox);
  FeedRounds(now, Round::kIdleSlots, outbox);
  while (FeedRounds(now, Round::kAll, outbox)) {
  }
  all_lanes_.OnPass(now, PriceOfLooks(looks_));
}

// Tasks that arrive one by one would otherwise fill the first lanes, and share their links to an
// object store. A chunk counts until its products are uploaded.
void Feeder::FeedLeastBusy(Instant now, Outbox& outbox) {
  std::vector<Lane*> idle;
  for (auto& [key, lane] : lanes_.all()) {
    if (lane.IsIdle()) idle.push_back(&lane);
  }
  looks_ += lanes_.all().size();
  std::ranges::stable_sort(idle, {}, [](const Lane* lane) { return lane->chunks.size(); });
  for (size_t i = 0; i < idle.size() && !waiting_.empty(); ++i) FeedOnce(now, *idle[i], outbox);
}

// The lanes get one chunk each in turn, so that few tasks spread over many lanes. Returns true if
// any lane got one.
bool Feeder::FeedRounds(Instant now, Round round, Outbox& outbox) {
  const auto feed = [&](Lane& lane) {
    const uint64_t looks = looks_++;
    if (round != Round::kAll && !lane.IsIdle()) return false;
    if (round == Round::kItemsToShare && !HasItemToShare(lane, waiting_.all())) return false;
    const bool is_fed = FeedOnce(now, lane, outbox);
    if (is_fed) looks_ = looks;
    return is_fed;
  };
  std::vector<Lane*> fed;
  for (auto at = lanes_.all().begin(); at != lanes_.all().end() && !waiting_.empty(); ++at) {
    if (feed(at->second)) fed.push_back(&at->second);
  }
  const bool has_fed = !fed.empty();
  while (!fed.empty()) std::erase_if(fed, [&](Lane* lane) { return !feed(*lane); });
  return has_fed;
}

void Feeder::FeedFull(Instant now, Lane& lane, Outbox& outbox) {
  while (FeedOnce(now, lane, outbox)) {
  }
}

// Returns true if the lane got a chunk, or has set room aside for one.
bool Feeder::FeedOnce(Instant now, Lane& lane, Outbox& outbox) {
  if (mill_.sink_room == 0) mill_.Count("R65");
  lane.unsold_until = {};
  if (waiting_.empty() || !TakesMore(mill_, lane) || !SpoolHasRoom(lane)) {
    if (!lane.IsFed()) lanes_.shares().ReleaseAll(lane);
    return false;
  }
  BatchShares& first = *waiting_.all().front();
  Batch& batch = *first.batch;
  if (waiting_.size() > 1 || !lane.reservations.empty() || GetsNoneInAdvance(batch, lane) ||
      batch.waiting.HasLonely() || batch.spec.group() != 0) {
    if (HoldAuction(now, lane, outbox) || Lend(now, lane, outbox)) return true;
    lane.unsold_until = now + kUnsoldKept;
    return false;
  }
  if (!Suits(lane.offer, batch.needs) || batch.hosts.Share(now, lane.host) == 0) {
    mill_.Count(Suits(lane.offer, batch.needs) ? "R116" : "R94");
    return false;
  }
  if (lane.TasksAllowed(batch.id) == 0) return false;
  const uint64_t slots = lanes_.ready_slots();
  pb::TaskChunk tasks;
  MadeChunk made =
      MakeChunk(now, batch, lane, slots, SharingOf(now, lane, first, false, slots), tasks);
  return Send(now, lane, first, std::move(made), tasks, outbox);
}

// ---- bids ---------------------------------------------------------------------------------------

bool Feeder::HoldAuction(Instant now, Lane& lane, Outbox& outbox) {
  looks_ += kLooksOfRoom;
  if (lane.is_full && lane.reservations.empty()) return false;
  LaneRoom room(lane);
  lane.is_full = room.HasOnlyCrumbs();
  RenewReservations(now, lane, room);
  if (room.HasOnlyCrumbs()) return false;
  looks_ += kLooksOfBid * waiting_.size();
  CollectBids(now, lane, room);
  DropOutranked(lane);
  has_rivals_ = bids_.size() + lane.reservations.size() > 1;
  KeepToolTurn(now, lane, bids_);
  if (DropLowerRanks(now, kept_, bids_)) mill_.Count("R208");
  overdue_.Collect(now, room, bids_);
  std::optional<Bid> served;
  const auto keep_room = [&](const Bid& first) {
    if (room.has_teams() && CloseTeams(now, lane, room, first, bids_)) mill_.Count("R241");
    std::erase_if(bids_, [&](const Bid& other) {
      return other.shares == first.shares || KeepsRoomFrom(now, lanes_, room, first, other);
    });
    if (first.lack != Bid::Lack::kPartners) return;
    // A larger chunk would fill the room of the part. R287
    for (Bid& other : bids_) other.is_single |= !Outranks(other, first);
    for (Bid& other : kept_) other.is_single |= !Outranks(other, first);
  };
  for (auto bid = kept_.begin(); bid != kept_.end() && !served.has_value(); ++bid) {
    if (IsBehindOlder(now, lanes_, room, kept_, *bid)) continue;
    keep_room(*bid);
    if (bid->fits()) served = *bid;
  }
  for (DropHarmless(now, room); !bids_.empty(); DropHarmless(now, room)) {
    const auto insisting = std::ranges::find_if(bids_, &Bid::insists);
    const Bid winner =
        insisting != bids_.end() ? *insisting : turns_.Choose(now, lane, room, bids_);
    if (has_rivals_) mill_.Count("R162");
    if (const Bid* overdue = overdue_.TakeTurnOf(now, winner)) {
      mill_.Count("batch_overdue");
      if (overdue->displaces_tool) overdue->shares->tool_turn.Begin(now);
      Reserve(now, lane, *overdue, 0);
      return true;
    }
    if (winner.displaces_tool) winner.shares->tool_turn.Begin(now);
    // The lane waits for the winner. If the next batch could fill the room meanwhile, short tasks
    // would never leave a whole place for a long one.
    if (winner.fits()) return Serve(now, lane, room, winner, outbox);
    mill_.Count("lane_reserved");
    Reserve(now, lane, winner, 0);
    keep_room(winner);
    if (served.has_value() && room.Blocks(winner, *served)) served.reset();
  }
  return served.has_value() && Serve(now, lane, room, *served, outbox);
}

// Gives the room that the auction has left reserved to a task that may borrow it. R198
bool Feeder::Lend(Instant now, Lane& lane, Outbox& outbox) {
  if (lane.reservations.empty()) return false;
  LaneRoom room(lane);
  RenewReservations(now, lane, room);
  if (room.HasOnlyCrumbs()) return false;
  looks_ += kLooksOfBid * waiting_.size();
  if (!MayLend(now, lane, waiting_.all())) return false;
  std::vector<Bid> lenders;
  for (const Bid& bid : kept_) {
    if (!IsBehindOlder(now, lanes_, room, kept_, bid)) lenders.push_back(bid);
  }
  const auto loan_for = [&](const Bid& bid) {
    std::optional<Loan> loan;
    for (const Bid& wide : lenders) {
      if (room.Blocks(wide, bid)) loan = std::max(loan, {JudgeLoan(now, lanes_, lane, wide, bid)});
    }
    return loan.value_or(Loan::kRefused);  // A bid that needs no loan has lost the auction.
  };
  CollectBids(now, lane, room);
  for (const Bid& kept : kept_) {
    std::optional<Bid> bid = kept.insists ? room.NarrowBidOf(now, *kept.shares) : kept;
    if (!bid.has_value()) continue;
    bid->passes_own = kept.insists;
    const auto owner = [](const Bid& each) { return each.shares->owner; };
    bids_.insert(std::ranges::find(bids_, owner(kept), owner), *bid);
  }
  std::erase_if(bids_,
                [&](const Bid& bid) { return !bid.fits() || loan_for(bid) == Loan::kRefused; });
  if (bids_.empty()) return false;
  // The reservation may wait for a callee, and must not outweigh it in their owner's share.
  const auto is_idle_callee = [](const Bid& bid) {
    return bid.batch().spec.caller() != 0 && bid.shares->tasks == 0;
  };
  if (std::ranges::any_of(bids_, is_idle_callee)) std::erase_if(bids_, std::not_fn(is_idle_callee));
  DropLowerRanks(now, {}, bids_);
  const Bid winner = turns_.Choose(now, lane, room, bids_);
  const bool is_trial = loan_for(winner) == Loan::kOnTrial && winner.batch().HasWork();
  if (!Serve(now, lane, room, winner, outbox)) return false;
  mill_.Count("R198");
  if (is_trial) lane.trial = lane.sent_through;
  return true;
}

// Ends the reservations that are no longer needed, and puts the bids of the others into `kept_`.
void Feeder::RenewReservations(Instant now, Lane& lane, LaneRoom& room) {
  kept_.clear();
  for (size_t index = 0; index < lane.reservations.size();) {
    const Reservation& reservation = lane.reservations[index];
    BatchShares& shares = *reservation.shares;
    const std::optional<Bid> bid = waiting_.Has(shares) ? room.BidOf(now, shares) : std::nullopt;
    const bool is_gang = shares.batch->IsGang();
    const bool awaits = reservation.awaited > 0 && (is_gang || !shares.batch->HasWork());
    if (awaits && bid.has_value() && bid->HasRoom() &&
        reservation.awaited <= room.PlacesFor(now, *bid)) {
      room.SetAside(*bid, reservation.awaited);
    } else if (awaits || !bid.has_value() ||
               (is_gang ? !gangs_.MayReserve(now, lane, *bid)
                        : !bid->fits() && shares.reserved.size() > LanesWanted(now, shares))) {
      lanes_.shares().Release(lane, shares);
      continue;
    } else {
      lanes_.shares().SetSlots(lane.reservations[index], SlotsKept(*bid));
      kept_.push_back(*bid);
    }
    ++index;
  }
}

void Feeder::CollectBids(Instant now, const Lane& lane, const LaneRoom& room) {
  bids_.clear();
  for (BatchShares* shares : waiting_.all()) {
    if (lane.IsReservedFor(*shares)) continue;
    // The frontier is about to move for all its tasks.
    if (shares->awaited > 0 && !shares->batch->HasWork() &&
        shares->awaited >= StartableNow(*shares)) {
      continue;
    }
    std::optional<Bid> bid = room.BidOf(now, *shares);
    if (!bid.has_value()) continue;
    if (shares->batch->IsGang()) {  // Only its first lane needs a turn. R287
      if (!gangs_.MayReserve(now, lane, *bid)) continue;
      bid->insists = !shares->reserved.empty();
    }
    bids_.push_back(*bid);
  }
}

// Room that is kept against other owners must not go to a higher priority of the same owner, which
// would then have the lane without a turn.
void Feeder::DropOutranked(Lane& lane) {
  const auto is_outranked = [this](const Bid& bid) {
    return std::ranges::any_of(bids_, [&bid](const Bid& other) {
      return other.fits() && other.shares->owner == bid.shares->owner && Outranks(other, bid);
    });
  };
  for (Bid& bid : bids_) bid.insists = bid.insists && !is_outranked(bid);
  std::erase_if(kept_, [&](const Bid& bid) {
    if (!is_outranked(bid)) return false;
    lanes_.shares().Release(lane, *bid.shares);
    return true;
  });
}

// Drops each bid that does not fit, unless another one would take or reserve its room and it may
// prevent that.
void Feeder::DropHarmless(Instant now, const LaneRoom& room) {
  takers_.clear();
  harmless_.clear();
  for (Bid& bid : bids_) {
    bid.competes = bid.HasRoom() || bid.insists;
    if (bid.competes) {
      takers_.push_back(&bid);
    } else if (bid.shares->reserved.size() < LanesWanted(now, *bid.shares)) {
      harmless_.push_back(&bid);
    }
  }
  for (size_t index = 0; index < takers_.size() && !harmless_.empty(); ++index) {
    const Bid& taker = *takers_[index];
    std::erase_if(harmless_, [&](Bid* bid) {
      bid->competes = MayClose(now, room, *bid, taker) ||
                      (!(taker.fits() && room.HasNothingFor(*bid)) && room.Blocks(*bid, taker));
      if (bid->competes) takers_.push_back(bid);
      return bid->competes;
    });
  }
  std::erase_if(bids_, [](const Bid& bid) { return !bid.competes; });
}

void Feeder::Reserve(Instant now, Lane& lane, const Bid& bid, uint64_t awaited) {
  if (bid.shares->reserved.empty()) bid.shares->reserved_since = now;
  reserving_.insert(bid.batch().id);
  lanes_.shares().Reserve(lane, {bid.shares, SlotsKept(bid), awaited, now});
}

// Feeds the lanes that keep room for batches without waiting tasks, and adds them to `fed_`.
void Feeder::ReleaseUnwanted(Instant now, Outbox& outbox) {
  for (auto id = reserving_.begin(); id != reserving_.end();) {
    const BatchShares* shares = lanes_.shares().Find(*id);
    if (shares == nullptr || shares->reserved.empty()) {
      id = reserving_.erase(id);
    } else if (waiting_.Has(*shares)) {
      ++id;
    } else {
      Lane& lane = lanes_.all().at(*shares->reserved.begin());
      lanes_.shares().Release(lane, *shares);
      FeedFull(now, lane, outbox);
      fed_.push_back(&lane);
      id = reserving_.begin();  // That may have handed out the last task of another batch.
    }
  }
}

// ---- chunks -------------------------------------------------------------------------------------

void Feeder::StartGangs(Instant now, Outbox& outbox) {  // R284
  const Gangs::Decisions decisions = gangs_.Review(now, waiting_.all());
  if (decisions.has_changed_room || !decisions.starts.empty()) all_lanes_.Want();
  for (const Gangs::Start& start : decisions.starts) {
    for (uint64_t part = 0; part < start.lanes.size(); ++part) {
      Lane& lane = *start.lanes[part];
      pb::TaskChunk tasks;
      *tasks.mutable_place() = start.place;
      MadeChunk made = MakeChunkOf(now, *start.gang->batch, lane, {part}, tasks);
      lanes_.shares().Release(lane, *start.gang);
      Send(now, lane, *start.gang, std::move(made), tasks, outbox);
    }
  }
}

bool Feeder::Serve(Instant now, Lane& lane, const LaneRoom& room, const Bid& bid, Outbox& outbox) {
  BatchShares& shares = *bid.shares;
  Batch& batch = bid.batch();
  if (lane.IsReservedFor(shares) && !bid.passes_own) shares.reserved_since = now;
  if (!batch.HasWork()) {  // R151: the frontier moves for the tasks that have their room.
    lanes_.shares().Release(lane, shares);
    const uint64_t left = StartableNow(shares) - std::min(StartableNow(shares), shares.awaited);
    const uint64_t tasks = std::min({has_rivals_ ? uint64_t{1} : room.PlacesFor(now, bid), left,
                                     TasksAllowed(now, lane, batch)});
    if (tasks > 0) Reserve(now, lane, bid, tasks);
    return tasks > 0;
  }
  pb::TaskChunk tasks;
  MadeChunk made;
  if (bid.is_single || bid.next.from == NextTask::From::kLonely) {
    if (NeedsGrant(batch.spec.needs())) mill_.Count("R164");
    made = MakeChunkOf(now, batch, lane, bid.next, tasks);
  } else {
    // Tasks in advance would take the slots that wait for a frontier.
    if (room.set_aside() > 0 && !batch.spec.no_rerun()) return false;
    Sharing sharing = SharingOf(now, lane, shares, has_rivals_, lanes_.ready_slots());
    sharing.set_aside = room.set_aside();
    made = MakeChunk(now, batch, lane, lanes_.ready_slots(), sharing, tasks);
  }
  const bool opens_team = bid.needs_share() && bid.team == nullptr;
  if (bid.team != nullptr) tasks.set_team(bid.team->number);
  if (!Send(now, lane, shares, std::move(made), tasks, outbox)) return false;
  if (opens_team && bid.barred != nullptr) lane.teams.back().excluded = *bid.barred;
  if (!bid.passes_own) lanes_.shares().Release(lane, shares);
  return true;
}

bool Feeder::Send(Instant now, Lane& lane, BatchShares& shares, MadeChunk made,
                  pb::TaskChunk& tasks, Outbox& outbox) {
  if (made.lacks_room && !made.chunk.has_value()) mill_.Count("R24");
  if (!made.chunk.has_value()) return false;
  Batch& batch = *shares.batch;
  batch.hosts.OnSent(now, lane.host);
  made.chunk->id = ChunkId(mill_.options.epoch, ++chunks_);
  batch.last_turn = {now, made.chunk->id};
  tasks.set_chunk(made.chunk->id);
  if (NeedsShare(&shares)) {
    mill_.Count("R240");
    if (tasks.team() == 0) tasks.set_team(made.chunk->id);
    made.chunk->team = tasks.team();
  }
  pb::Envelope envelope = mill_.NewEnvelope();
  envelope.set_stamp(batch.stamp);
  envelope.mutable_tasks()->Swap(&tasks);
  lanes_.Send(now, lane, *std::move(made.chunk), std::move(envelope), outbox);
  lane.windows.Find(batch.id)->tasks_per_place = made.tasks_per_place;
  lanes_.shares().Recount(now, lane);
  for (BatchShares* each : *shares.limited) {
    if (HasTasksToStart(*each->batch)) {
      if (RoomUnderLimit(*each->batch, each) > 0) continue;
      mill_.Count("R163");
    }
    waiting_.Remove(*each);
  }
  return true;
}

}  // namespace fanmill::ventilator
