// What the next chunk for a lane is: which tasks, and how many. A lane holds one task per slot, and
// beside them what covers the round trip of the ring; at the end of a batch no more than that, so
// that nobody waits behind a long task while a slot elsewhere is idle. While much is left of a
// batch of short tasks it holds more, up to a share that shrinks with what is left: fewer messages,
// and an end at which all are busy still (guided self-scheduling; Polychronopoulos and Kuck, IEEE
// Transactions on Computers, 1987).
#ifndef FANMILL_VENTILATOR_SCHEDULE_CHUNK_MAKER_H_
#define FANMILL_VENTILATOR_SCHEDULE_CHUNK_MAKER_H_

#include <optional>
#include <string_view>

#include "lib/core/needs.h"
#include "ventilator/batch/batch.h"
#include "ventilator/lanes/lane.h"
#include "ventilator/schedule/distance.h"

namespace fanmill::ventilator {

inline constexpr uint64_t kPrefetchNsMin = 2'000'000;       // per slot
inline constexpr uint64_t kPrefetchNsMax = 50'000'000;      // likewise, where slots are few;
inline constexpr uint64_t kPrefetchNsForSlot = 20'000;      // else so much for each that there is,
inline constexpr uint64_t kPrefetchNsEver = 1'000'000'000;  // up to this
inline constexpr uint64_t kNextNsMax = 200'000'000;         // above, a round trip is nothing
inline constexpr uint64_t kSharesPerSlot = 4;               // in which a slot takes what is left
inline constexpr uint64_t kChunkWorkNs = 4'000'000;         // that is worth a message of its own
inline constexpr uint64_t kTinyChunksPerLane = 4;           // of kTasksPerChunkMax tasks each
inline constexpr double kRoundingError = 1e-6;              // in places

// Returns the most work that a slot of a near lane may hold ahead.
uint64_t PrefetchNsMost(uint64_t slots_of_all);
// How much work a slot may hold ahead, when so much is left for so many slots.
uint64_t PrefetchNs(double left_ns, uint64_t slots_of_all);
// Whether each slot holds the next task too while one runs, though that may take long: else it
// would stand still for the way there and back. Not at the end, where a slot elsewhere may be idle
// sooner.
bool WaitsBehindOne(uint64_t left, uint64_t cost_ns, uint64_t slots_of_all);
// How many tasks of that cost (0: unknown) a lane with so many slots may hold unfinished.
uint64_t WindowTasks(uint64_t cost_ns, uint32_t slots, uint64_t prefetch_ns);
// How many tasks of that cost make one chunk, if there is room for them.
uint64_t ChunkTasksAim(uint64_t cost_ns, uint64_t chunk_max, uint64_t window);

struct MadeChunk {
  std::optional<Chunk> chunk;  // It has no id yet.
  double tasks_per_place = 1;
  bool lacks_room = false;  // The batch has a task for this lane, but its window is full.
};

// The terms on which a batch fills a lane beside other batches. All of them hold the same work
// ahead in each place. A worker starts tasks in the order of arrival, so each batch then keeps as
// many slots busy as it has places.
struct Sharing {
  uint64_t prefetch_ns = 0;  // 0: the batch has no rival
  double places_max = 0;     // of one chunk
  double set_aside = 0;      // These places are kept for tasks that are not on the lane yet.
};
Sharing SharingOf(Instant now, const Lane& lane, const BatchShares& shares, bool has_rivals,
                  uint64_t slots_of_all);

struct NextTask {
  enum class From : uint8_t { kLonely, kAgain, kFresh };

  uint64_t task = 0;
  From from = From::kFresh;
};

// Returns true if each chunk of the batch is one task, and none goes in advance. R163, R164
inline bool GoesOneByOne(const Batch& batch) {
  return batch.spec.max_running() != 0 || NeedsGrant(batch.spec.needs()) || batch.IsGang();
}
inline bool GetsNoneInAdvance(const Batch& batch, const Lane& lane) {
  return GoesOneByOne(batch) || batch.spec.no_rerun() ||
         (batch.spec.group() != 0 && !batch.costs.HasProvedShort() && !IsFarFor(lane, batch));
}
// Returns true if the task can end before the lane's worker does. R168
inline bool HasTime(Instant now, const Lane& lane, const Batch& batch, uint64_t task) {
  return lane.ends == kNever ||
         Micros(static_cast<int64_t>(batch.costs.TimeWantedNs(task) / 1000)) <= lane.ends - now;
}
// Returns true if the lane could run a part of the gang once it has room. R283
inline bool MayRunPart(Instant now, const Lane& lane, const Batch& gang) {
  return lane.is_counted && !lane.IsFullOfLost(gang.needs.amounts) &&
         Suits(lane.offer, gang.needs) && HasTime(now, lane, gang, 0);
}
bool SpoolHasRoom(const Lane& lane);  // R24, R41
// Returns how many further tasks of the batch the lane's host and link allow. R116, R251
uint64_t TasksAllowed(Instant now, const Lane& lane, const Batch& batch);

// Returns the task that the lane would get next. With `free_memory`, it passes over tasks that run
// alone and retries that need more. If it finds none, `unfit` may get the resource that is lacking.
std::optional<NextTask> PeekTask(Instant now, Batch& batch, const Lane& lane,
                                 const uint64_t* free_memory, std::string_view* unfit,
                                 const TaskFilter& retries = {});
// Takes that one task from the batch. REQUIRES: it is below the frontier.
MadeChunk MakeChunkOf(Instant now, Batch& batch, const Lane& lane, const NextTask& next,
                      pb::TaskChunk& tasks);
// Takes tasks from the batch; nothing when it has none for this lane now, or its window is full.
// `tasks` gets the chunk's columns. `slots_of_all`: of the lanes that share the work.
MadeChunk MakeChunk(Instant now, Batch& batch, const Lane& lane, uint64_t slots_of_all,
                    const Sharing& sharing, pb::TaskChunk& tasks);

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_SCHEDULE_CHUNK_MAKER_H_
