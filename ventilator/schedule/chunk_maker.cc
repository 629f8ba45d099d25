#include "ventilator/schedule/chunk_maker.h"

#include <algorithm>
#include <cmath>
#include <tuple>

#include "lib/core/limits.h"
#include "ventilator/lanes/shares.h"

namespace fanmill::ventilator {
namespace {

constexpr uint64_t kSpoolBytesAssumed = uint64_t{64} << 20;  // of a worker that does not say
// A task that takes this many times as long as the work ahead has its place to itself.
constexpr uint64_t kLongInPrefetches = 20;
// On a smaller lane, a fraction of a task would be a large part that no batch can fill.
constexpr uint32_t kSlotsForFractions = 4;
// Beside rivals, one chunk adds at most this part to the slots of its batch, or one place.
constexpr double kGrowthPerChunk = 1.0 / 16;
// Tasks in advance delay a task that gets none by at most this part of its run time.
constexpr uint64_t kDelayParts = 8;

bool HasOwnFiles(const pb::Spec& spec) {
  const pb::Files& files = spec.files();
  return !files.sent().empty() || (files.has_blocks() && files.part_file().empty());
}

// Fills one chunk as far as the lane and the chunk's own limits allow.
class ChunkFiller {
 public:
  ChunkFiller(Instant now, Batch& batch, const Lane& lane, uint64_t slots_of_all,
              const Sharing& sharing)
      : now_(now),
        sharing_(sharing),
        batch_(batch),
        lane_(lane),
        slots_of_all_(slots_of_all),
        tasks_max_(TasksAllowed(now, lane, batch)),
        bytes_max_(std::min<uint64_t>(kChunkPayloadBytesMax, lane.flow->window().bytes())),
        unfinished_(lane.windows.Unfinished(batch.id)),
        // R151: a task that may not run again is lost with its worker, so it waits behind none.
        taken_places_(sharing.set_aside + (batch.spec.no_rerun()
                                               ? static_cast<double>(lane.cpus - unfinished_)
                                               : lane.windows.PlacesOfOthers(batch.id))) {}

  // Of a run of equal cost: how many of its first tasks fit in a chunk of this lane now.
  uint64_t FitOfRun(uint64_t first, uint64_t count) {
    if (!HasTime(now_, lane_, batch_, first)) return 0;
    const uint64_t cost = batch_.costs.CostNs(first);
    // What was only learned is trusted step by step.
    const bool declared = batch_.blocks.CostUs(first) != 0;
    const uint64_t chunk_max = declared ? kTasksPerChunkMax : batch_.costs.chunk_max();
    const uint64_t window = OwnPart(
        std::min(Window(cost), static_cast<double>(lane_.slots + kTinyChunksPerLane * chunk_max)));
    const uint64_t room = window - std::min(window, unfinished_);
    const uint64_t aim = std::min(ChunkTasksAim(cost, chunk_max, window), TasksOfOneTurn());
    // Rather wait for more room than dribble: unless a slot is idle. A far lane would get its last
    // tasks too late in that way.
    const uint64_t least = cost < LongTaskNs(lane_) ? std::min(aim / 2, batch_.Left()) : aim / 2;
    lacks_room_ = room == 0 || (!lane_.IsIdle() && room < least);
    return lacks_room_ ? 0 : FitBytes(first, std::min({count, room, aim, tasks_max_}));
  }

  // One task more, of whatever cost, after those taken before.
  bool FitsNext(uint64_t task) {
    if (!HasTime(now_, lane_, batch_, task)) return false;
    const uint64_t cost = batch_.costs.CostNs(task);
    const uint64_t held = unfinished_ + chunk_.tasks.size();
    const uint64_t prefetch = Prefetch(cost);
    const bool is_behind_long = chunk_.tasks.size() == 0 && HoldsOnlyLong();
    lacks_room_ = held >= OwnPart(is_behind_long ? lane_.slots : Window(cost));
    if (lacks_room_) return false;
    if (chunk_.tasks.size() == 0) return FitBytes(task, 1) == 1;
    // At least two chunks fill the window, so that one runs while the next is on its way.
    const uint64_t work_max = std::max(kChunkWorkNs, prefetch * lane_.slots / 2);
    return chunk_.tasks.size() < std::min(tasks_max_, TasksOfOneTurn()) &&
           work_ns_ + cost <= work_max && cost != 0 &&
           batch_.blocks.SameKind(chunk_.tasks[0], task) &&
           payload_bytes_ + batch_.blocks.PayloadSize(task) <= bytes_max_;
  }

  void Take(uint64_t task) {
    const uint32_t attempt = batch_.troubles.empty() ? 1 : batch_.troubles.NextAttempt(task);
    if (attempt > 1 && chunk_.attempts.empty()) chunk_.attempts.assign(chunk_.tasks.size(), 1);
    if (attempt > 1 || !chunk_.attempts.empty()) chunk_.attempts.push_back(attempt);
    if (attempt > 1) batch_.states.CountRetried();
    chunk_.tasks.Append(task);
    payload_bytes_ += batch_.blocks.PayloadSize(task);
    work_ns_ += batch_.blocks.costs_vary() ? batch_.costs.CostNs(task) : 0;
  }

  void TakeRun(uint64_t begin, uint64_t end) {
    if (!batch_.troubles.empty() || payload_bytes_ > 0 || chunk_.tasks.size() > 0) {
      for (uint64_t task = begin; task < end; ++task) Take(task);
    } else {
      chunk_.tasks = TaskList(begin, end - begin);
    }
  }

  MadeChunk Finish(pb::TaskChunk& out) {
    if (chunk_.tasks.size() == 0) return {std::nullopt, 1, lacks_room_};
    out.set_batch(batch_.id);
    *out.mutable_tasks() = chunk_.tasks.Pack();
    out.mutable_attempt()->Assign(chunk_.attempts.begin(), chunk_.attempts.end());
    batch_.blocks.FillAll(chunk_.tasks, out);
    if (const uint64_t least = batch_.needs.amounts.memory_bytes; least != 0) {  // R167
      chunk_.memory_bytes = batch_.MemoryOf(chunk_.tasks[0]);
      if (chunk_.memory_bytes != least) out.set_memory_bytes(chunk_.memory_bytes);
    }
    chunk_.batch = batch_.id;
    chunk_.unfinished = chunk_.tasks.size();
    chunk_.bytes = out.payloads().size() + kResultBytesReckoned * chunk_.tasks.size();
    return {std::move(chunk_), tasks_per_place_};
  }

 private:
  // Returns the part of a whole lane's window that the other batches leave. The chunk's first task
  // also determines how much of the lane the batch's own tasks fill.
  uint64_t OwnPart(double tasks) {
    if (chunk_.tasks.size() == 0) tasks_per_place_ = tasks / lane_.slots;
    const double left = std::max(0.0, 1 - taken_places_ / lane_.slots);
    return static_cast<uint64_t>(tasks * left + kRoundingError);
  }
  // Returns how many unfinished tasks the lane may have if the batch has it alone.
  double Window(uint64_t cost) const {
    if (batch_.spec.no_rerun()) return lane_.slots;
    const uint64_t shared = sharing_.prefetch_ns;
    if (shared == 0) return static_cast<double>(WindowTasks(cost, lane_.slots, Prefetch(cost)));
    if (cost == 0 || cost > kLongInPrefetches * shared) return lane_.slots;
    const double tasks =
        lane_.slots * (1 + static_cast<double>(shared) / static_cast<double>(cost));
    return lane_.slots < kSlotsForFractions ? std::round(tasks) : tasks;
  }
  // REQUIRES: OwnPart was called.
  uint64_t TasksOfOneTurn() const {
    if (sharing_.prefetch_ns == 0) return UINT64_MAX;
    return static_cast<uint64_t>(sharing_.places_max * tasks_per_place_);
  }
  // A short task that waits behind long ones would start after all that are shorter. The longest
  // tasks go first, so the last one that the lane got is its shortest.
  bool HoldsOnlyLong() const {
    if (!batch_.blocks.times_vary() || unfinished_ == 0) return false;
    for (auto at = lane_.chunks.rbegin(); at != lane_.chunks.rend(); ++at) {
      const Chunk& last = at->second;
      if (last.batch != batch_.id || last.unfinished == 0) continue;
      return batch_.costs.CostNs(last.tasks[last.tasks.size() - 1]) >
             std::max(kNextNsMax, LongTaskNs(lane_));
    }
    return false;
  }
  // How much work each slot may hold ahead.
  uint64_t Prefetch(uint64_t cost) const {
    if (sharing_.prefetch_ns != 0) return sharing_.prefetch_ns;
    const bool is_far = cost < LongTaskNs(lane_);
    // The files of the next task arrive while a task runs, however long that takes. R181
    const uint64_t counted = HasOwnFiles(batch_.spec) || is_far ? 0 : cost;
    const uint64_t next = WaitsBehindOne(batch_.Left(), counted, slots_of_all_) ? cost : 0;
    const double left_ns = batch_.costs.LeftNs(batch_.Left(), cost);
    return std::max({PrefetchNs(left_ns, slots_of_all_), next, is_far ? Bridge(cost, left_ns) : 0});
  }
  // A far lane holds at most its share of the remaining work, so that it ends with the others.
  uint64_t Bridge(uint64_t cost, double left_ns) const {
    const uint64_t wanted = BridgeNs(now_, lane_, batch_);
    if (wanted == 0) return 0;
    const auto held_ns = static_cast<double>((unfinished_ + chunk_.tasks.size()) * cost);
    const double share = (left_ns + held_ns) / static_cast<double>(slots_of_all_);
    // The share includes the running task, so a share of exactly one task leaves none in advance.
    return static_cast<uint64_t>(
        std::clamp(share - 1, 0.0, static_cast<double>(std::max(wanted, cost))));
  }
  // How many of `count` tasks from `first` on have payloads of one kind that fit together.
  uint64_t FitBytes(uint64_t first, uint64_t count) const {
    const PayloadBlocks& blocks = batch_.blocks;
    const uint64_t end = blocks.KindEnd(first, first + count);
    if (!blocks.HasBytes(first)) return end - first;
    uint64_t bytes = blocks.PayloadSize(first);
    uint64_t task = first + 1;
    for (; task < end; ++task) {
      bytes += blocks.PayloadSize(task);
      if (bytes > bytes_max_) break;
    }
    return task - first;
  }

  const Instant now_;
  const Sharing sharing_;
  Batch& batch_;
  const Lane& lane_;
  const uint64_t slots_of_all_;
  const uint64_t tasks_max_;
  const uint64_t bytes_max_;  // unless the first task has more
  const uint64_t unfinished_;
  const double taken_places_;
  double tasks_per_place_ = 1;
  bool lacks_room_ = false;
  Chunk chunk_;
  uint64_t payload_bytes_ = 0;
  uint64_t work_ns_ = 0;
};

// Returns the longest declared cost that fits into the lane's time. R168
uint64_t CostUsMax(Instant now, const Lane& lane, const Batch& batch) {
  if (lane.ends == kNever || !batch.blocks.times_vary() || batch.costs.MayResume())
    return UINT64_MAX;
  return static_cast<uint64_t>(std::max(lane.ends - now, Duration{0}).count());
}

}  // namespace

bool SpoolHasRoom(const Lane& lane) {
  const uint64_t spool = lane.spool_bytes == 0 ? kSpoolBytesAssumed : lane.spool_bytes;
  return lane.chunks.empty() || lane.undurable_bytes < spool;
}

uint64_t TasksAllowed(Instant now, const Lane& lane, const Batch& batch) {
  uint64_t share = batch.hosts.Share(now, lane.host);
  if (share == 0) {
    const uint64_t wanted = batch.MemoryWanted();
    const bool is_last_resort =
        wanted != 0 && wanted <= lane.offer.amounts.memory_bytes && !batch.hosts.HasInUse(wanted);
    if (is_last_resort) share = 1;
  }
  return std::min(share, lane.TasksAllowed(batch.id));
}

// Many slots ask for much: with more ahead they ask more rarely.
uint64_t PrefetchNsMost(uint64_t slots_of_all) {
  return std::clamp(kPrefetchNsForSlot * slots_of_all, kPrefetchNsMax, kPrefetchNsEver);
}

uint64_t PrefetchNs(double left_ns, uint64_t slots_of_all) {
  const uint64_t most = PrefetchNsMost(slots_of_all);
  const double share = left_ns / static_cast<double>(kSharesPerSlot * slots_of_all);
  if (share >= static_cast<double>(most)) return most;
  return std::max(static_cast<uint64_t>(share), kPrefetchNsMin);
}

bool WaitsBehindOne(uint64_t left, uint64_t cost_ns, uint64_t slots_of_all) {
  return cost_ns <= kNextNsMax && left > kSharesPerSlot * slots_of_all;
}

uint64_t WindowTasks(uint64_t cost_ns, uint32_t slots, uint64_t prefetch_ns) {
  if (cost_ns == 0) return slots;
  const uint64_t window = slots + slots * (prefetch_ns / cost_ns);
  const bool tiny = cost_ns * kTasksPerChunkMax <= kChunkWorkNs;
  return tiny ? std::max<uint64_t>(window, kTinyChunksPerLane * kTasksPerChunkMax) : window;
}

uint64_t ChunkTasksAim(uint64_t cost_ns, uint64_t chunk_max, uint64_t window) {
  if (cost_ns == 0) return 1;
  // At least two chunks fill the window, so that one runs while the next is on its way.
  return std::clamp<uint64_t>(window / 2, 1, std::min<uint64_t>(chunk_max, kTasksPerChunkMax));
}

Sharing SharingOf(Instant now, const Lane& lane, const BatchShares& shares, bool has_rivals,
                  uint64_t slots_of_all) {
  uint64_t prefetch_ns = std::max(PrefetchNsMost(slots_of_all), BridgeNs(now, lane, *shares.batch));
  for (const BatchWindows::Window& window : lane.windows.all()) {
    const Batch& other = *window.shares->batch;
    if (window.shares == &shares || !GetsNoneInAdvance(other, lane)) continue;
    has_rivals = true;
    const uint64_t cost = other.costs.learned_ns();
    if (cost != 0) prefetch_ns = std::clamp(cost / kDelayParts, kPrefetchNsMin, prefetch_ns);
  }
  if (!has_rivals) return {};
  return {prefetch_ns, std::max(1.0, shares.slots.Units() * kGrowthPerChunk)};
}

std::optional<NextTask> PeekTask(Instant now, Batch& batch, const Lane& lane,
                                 const uint64_t* free_memory, std::string_view* unfit,
                                 const TaskFilter& retries) {
  using From = NextTask::From;
  std::string_view lacking =
      batch.MemoryWanted() > lane.offer.amounts.memory_bytes ? kScarceMemory : "";
  const auto fits = [&](std::pair<uint64_t, uint64_t> run) {
    if (run.first == run.second) return false;
    lacking = kScarceTime;
    return HasTime(now, lane, batch, run.first);
  };
  const uint64_t memory_max = free_memory == nullptr
                                  ? lane.offer.amounts.memory_bytes
                                  : std::max(*free_memory, batch.needs.amounts.memory_bytes);
  if (batch.waiting.HasLonely() && free_memory == nullptr) {  // R54
    const auto lonely = batch.waiting.PeekLonely(now, lane.host, memory_max);
    if (fits(lonely)) return NextTask{lonely.first, From::kLonely};
  }
  if (batch.waiting.HasWork()) {
    const auto again = batch.waiting.PeekAgain(now, lane.host, memory_max, retries);
    if (fits(again)) return NextTask{again.first, From::kAgain};
  }
  if (batch.blocks.costs_vary()) {
    const LookAhead::Entry* next = batch.fresh.PeekLongest(CostUsMax(now, lane, batch));
    if (next != nullptr && fits({next->task, next->task + 1})) return NextTask{next->task};
    if (!batch.fresh.ahead().empty()) lacking = kScarceTime;
  } else if (const auto fresh = batch.fresh.Peek(1); fits(fresh)) {
    return NextTask{fresh.first};
  }
  const uint64_t beyond = batch.fresh.next();
  if (!batch.HasWork() && batch.AwaitsFrontier() && fits({beyond, beyond + 1})) {  // R151
    return NextTask{beyond};
  }
  if (unfit != nullptr) *unfit = lacking;
  return std::nullopt;
}

MadeChunk MakeChunkOf(Instant now, Batch& batch, const Lane& lane, const NextTask& next,
                      pb::TaskChunk& tasks) {
  ChunkFiller filler(now, batch, lane, 1, {});
  filler.Take(next.task);
  for (std::string& label :
       batch.items.Avoided(now, lane.incarnation, batch.troubles.FindTried(next.task))) {
    tasks.add_avoided(std::move(label));  // R201
  }
  if (next.from == NextTask::From::kLonely) {
    batch.waiting.TakeLonely(next.task);
  } else if (next.from == NextTask::From::kAgain) {
    batch.waiting.TakeAgain(next.task, next.task + 1);
  } else if (batch.blocks.costs_vary()) {
    batch.fresh.TakeLongest(CostUsMax(now, lane, batch));
  } else {
    batch.fresh.Take(next.task, next.task + 1);
  }
  return filler.Finish(tasks);
}

MadeChunk MakeChunk(Instant now, Batch& batch, const Lane& lane, uint64_t slots_of_all,
                    const Sharing& sharing, pb::TaskChunk& tasks) {
  ChunkFiller filler(now, batch, lane, slots_of_all, sharing);
  auto [begin, end] = batch.waiting.PeekAgain(now, lane.host);
  if (begin != end && !HasTime(now, lane, batch, begin)) end = begin;
  if (begin != end && batch.blocks.costs_vary()) {
    while (begin != end && filler.FitsNext(begin)) {
      filler.Take(begin);
      batch.waiting.TakeAgain(begin, begin + 1);
      std::tie(begin, end) = batch.waiting.PeekAgain(now, lane.host);
    }
  } else if (begin != end) {
    const uint64_t count = filler.FitOfRun(begin, end - begin);
    filler.TakeRun(begin, begin + count);
    batch.waiting.TakeAgain(begin, begin + count);
  } else if (batch.blocks.costs_vary()) {
    const uint64_t cost_us_max = CostUsMax(now, lane, batch);
    while (const LookAhead::Entry* next = batch.fresh.PeekLongest(cost_us_max)) {
      if (!filler.FitsNext(next->task)) break;
      filler.Take(next->task);
      batch.fresh.TakeLongest(cost_us_max);
    }
  } else {
    std::tie(begin, end) = batch.fresh.Peek(kTasksPerChunkMax);
    const uint64_t count = begin == end ? 0 : filler.FitOfRun(begin, end - begin);
    filler.TakeRun(begin, begin + count);
    batch.fresh.Take(begin, begin + count);
  }
  return filler.Finish(tasks);
}

}  // namespace fanmill::ventilator
