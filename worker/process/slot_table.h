// What a worker's guardian must know when the worker has died: who it was, whom to tell, and which
// attempts its slots had started. Lives in memory shared across the fork, so it must be made
// before it. The working child writes, each entry from one thread at a time. A guardian reads it
// after the child's death. If a guardian dies, the child reads it while its other threads write.
#ifndef FANMILL_WORKER_PROCESS_SLOT_TABLE_H_
#define FANMILL_WORKER_PROCESS_SLOT_TABLE_H_

#include <sys/types.h>

#include <atomic>
#include <bit>
#include <cstdint>
#include <cstring>
#include <string_view>
#include <type_traits>
#include <vector>

#include "lib/core/limits.h"
#include "worker/process/suspension.h"

namespace fanmill {

// A value with one writer. A reader gets the last version that was set in full, even if the writer
// is setting the next, or was killed while it did: that version goes to the other of two copies.
// All bytes zero are a valid T.
template <class T>
class Published {
  static_assert(std::is_trivially_copyable_v<T> && sizeof(T) % sizeof(uint64_t) == 0 &&
                std::atomic<uint64_t>::is_always_lock_free);

 public:
  void Set(const T& value) {
    uint64_t words[kWords];
    std::memcpy(words, &value, sizeof value);
    const uint64_t turn = turn_.load(std::memory_order_relaxed) + 1;
    for (size_t i = 0; i < kWords; ++i) {
      copies_[turn & 1][i].store(words[i], std::memory_order_release);
    }
    turn_.store(turn, std::memory_order_release);
  }

  T Get() const {
    uint64_t words[kWords];
    uint64_t turn;
    do {  // The writer reuses this copy only after it has changed the turn.
      turn = turn_.load(std::memory_order_acquire);
      for (size_t i = 0; i < kWords; ++i) {
        words[i] = copies_[turn & 1][i].load(std::memory_order_acquire);
      }
    } while (turn_.load(std::memory_order_relaxed) != turn);
    return std::bit_cast<T>(words);
  }

 private:
  static constexpr size_t kWords = sizeof(T) / sizeof(uint64_t);

  std::atomic<uint64_t> turn_;
  std::atomic<uint64_t> copies_[2][kWords];
};

// Text in a place of fixed size, ended by NUL. False, and left empty, when it does not fit.
template <size_t N>
bool SetText(char (&place)[N], std::string_view text) {
  const bool fits = text.size() < N;
  const size_t kept = fits ? text.copy(place, N - 1) : 0;
  place[kept] = '\0';
  return fits;
}

struct WorkerIdentity {
  uint64_t cluster;  // 0: not known yet, nobody to tell
  uint64_t incarnation;
  char name[kNameBytesMax + 1];
  char lease_endpoint[kNameBytesMax + 1];  // the ventilator's
  char controller[kNameBytesMax + 1];      // its endpoint
};

enum class SlotState : uint32_t { kIdle = 0, kStarting, kRunning };

struct SlotEntry {
  SlotState state;
  uint32_t batch;
  uint64_t task;
  uint64_t chunk;  // its upper bits are the epoch of the attempt
  uint32_t attempt;
  pid_t pid;  // 0: runs in the worker's own process
};

class SlotTable {
 public:
  // 1 to kSlotsPerWorkerMax slots.
  explicit SlotTable(uint32_t slots);
  ~SlotTable();
  SlotTable(const SlotTable&) = delete;
  SlotTable& operator=(const SlotTable&) = delete;

  uint32_t slots() const { return slots_; }
  Published<WorkerIdentity>& identity() { return shared_->identity; }
  Suspension& suspension() { return shared_->suspension; }
  Published<SlotEntry>& slot(uint32_t index);

  // The entries that are not idle, by slot.
  std::vector<SlotEntry> Started() const;

 private:
  struct Shared {
    Published<WorkerIdentity> identity;
    Suspension suspension;
    Published<SlotEntry> slots[kSlotsPerWorkerMax];
  };

  uint32_t slots_;
  Shared* shared_;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_PROCESS_SLOT_TABLE_H_
