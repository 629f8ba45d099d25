// GrantHolders knows the processes that hold memory or items, and decides which of them must end:
// a process that uses more than its memory, and an idle tool whose resources another process needs.
// The session regards the resources of an idle slot as free, but a tool outlives its tasks. The
// slots send the signals. R165, R166
#ifndef FANMILL_WORKER_EXEC_GRANT_HOLDERS_H_
#define FANMILL_WORKER_EXEC_GRANT_HOLDERS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>

#include "lib/core/instant.h"
#include "lib/core/local.h"
#include "worker/exec/memory_watch.h"
#include "worker/process/spawn.h"

namespace fanmill {

class GrantHolders;

// One process. It holds its grant until this object is destroyed.
class GrantHolder {
 public:
  enum Kind { kCommand, kTool };

  GrantHolder(GrantHolders& all, uint64_t id, uint32_t slot, std::shared_ptr<const Grant> grant,
              Kind kind);
  GrantHolder(const GrantHolder&) = delete;
  GrantHolder& operator=(const GrantHolder&) = delete;
  ~GrantHolder();

  void set_idle(bool is_idle) { is_idle_ = is_idle; }
  // Returns true if it is idle, and another process needs its resources.
  bool must_end() const { return must_end_; }
  // Returns the most memory that a sample has found. It stays 0 without a grant of memory.
  uint64_t peak_kib() const { return peak_kib_; }
  bool UsesTooMuch() const { return peak_kib_ > grant_->memory_bytes >> 10; }

 private:
  friend class GrantHolders;

  GrantHolders& all_;
  const uint64_t id_;
  const uint32_t slot_;
  const std::shared_ptr<const Grant> grant_;
  const Kind kind_;
  bool is_idle_ = false;
  bool must_end_ = false;
  uint64_t peak_kib_ = 0;
};

class GrantHolders {
 public:
  static constexpr Duration kAskAgainAfter = Millis(5);

  // `memory_bytes` is the memory that the worker offers.
  GrantHolders(uint64_t memory_bytes, MemoryWatch& watch)
      : memory_bytes_(memory_bytes), watch_(watch) {}

  // Returns true if a process may start with this grant. Otherwise it marks the idle tools that are
  // in the way, and the caller asks again after kAskAgainAfter.
  bool MakeRoom(const Grant& grant);
  // Returns null if the grant has neither memory nor items. REQUIRES: MakeRoom has returned true.
  std::unique_ptr<GrantHolder> Add(uint32_t slot, const Child& child,
                                   const std::shared_ptr<const Grant>& grant,
                                   GrantHolder::Kind kind);

  // Call OnEvent when the descriptor is readable.
  int event_fd() const { return watch_.event_fd(); }
  void OnEvent();
  // Returns a slot in which must_end or UsesTooMuch of a holder has changed.
  std::optional<uint32_t> TakeSlotToStop();

 private:
  friend class GrantHolder;

  bool FreeItems(const Grant& grant);
  bool FreeMemory(uint64_t bytes);
  void EndIfIdle(GrantHolder& holder);
  void Remove(const GrantHolder& holder);

  const uint64_t memory_bytes_;
  MemoryWatch& watch_;
  std::map<uint64_t, GrantHolder*> holders_;  // by id, so the oldest comes first
  size_t tools_ = 0;                          // among them
  uint64_t next_id_ = 0;
  std::set<uint32_t> slots_to_stop_;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_EXEC_GRANT_HOLDERS_H_
