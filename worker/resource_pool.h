// ResourcePool decides which CPUs, memory and items of the worker the tasks in each slot hold. It
// never assigns more than the worker has, and gives an item to only one task or team. It does not
// decide which task is next; SlotSchedule does. R165, R242
#ifndef FANMILL_WORKER_RESOURCE_POOL_H_
#define FANMILL_WORKER_RESOURCE_POOL_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "lib/core/items_text.h"
#include "lib/core/local.h"
#include "lib/core/resources.h"
#include "lib/core/suits.h"
#include "worker/cpu_pool.h"

namespace fanmill::worker {

// The needs of each task of a chunk.
struct Demand {
  Amounts amounts;
  uint32_t granted_cpus = 0;  // as in Needs.cpus
  ItemShare share = {};
  uint64_t team = 0;  // 0 without a share
  bool pins = false;
  bool is_tool = false;
};

class ResourcePool {
 public:
  using Avoided = google::protobuf::RepeatedPtrField<std::string>;  // as in TaskChunk

  ResourcePool(uint32_t slots, const Resources& resources);

  const Amounts& total() const { return total_; }
  const Amounts& room() const { return room_; }  // the free resources
  // Returns the running members of the task's team. If there are any, it needs no free item for
  // its share.
  uint32_t MembersOf(const Demand& task) const;
  void SetCpus(std::vector<LogicalCpu> cpus) { cpus_.Set(std::move(cpus)); }

  // These two take resources for tasks of the batch, and return the slot of the tasks. A task with
  // several CPUs has one slot number too. REQUIRES: the resources fit into room(), and
  // the team is not full.
  uint32_t TakeOneCpu();
  // A tool process keeps its grant while it lives. So the batch gets a slot and the items that it
  // had before, if they are free. It takes avoided items only if it lacks others. R201
  uint32_t Take(uint32_t batch, const Demand& task, const Avoided& avoided);
  void Release(uint32_t slot);

  // Returns null if the slot has one CPU and no grant. REQUIRES: the slot is taken.
  const std::shared_ptr<const Grant>& GrantOf(uint32_t slot) const { return slots_[slot].grant; }

  void CheckInvariants() const;

 private:
  // The batch and the grant stay after Release, until the slot is taken again.
  struct Slot {
    uint32_t cpus = 0;  // 0: the slot is free
    uint32_t batch = 0;
    std::shared_ptr<const Grant> grant;
    uint64_t team = 0;
  };
  struct Team {
    uint64_t number = 0;
    ItemShare share;
    std::vector<std::string> items;
    uint32_t members = 0;
  };

  // Returns the index in `teams_`, or its size. Tasks with different shares never form one team.
  size_t FindTeam(uint64_t number, const ItemShare& share) const;
  const Team& JoinTeam(uint32_t batch, const Demand& task, const Avoided& avoided);
  // Returns the earlier grant whose item a new team prefers, or null.
  const Grant* LastGrantFor(uint32_t batch, const Demand& task, const Avoided& avoided) const;
  uint32_t TakeSlot(uint32_t batch, const Team* team, const Avoided& avoided);
  bool LeaveTeam(const Slot& slot);  // Returns true if the slot had the last member.
  std::vector<std::string> TakeItems(const std::string& name, uint32_t count, const Grant* earlier,
                                     const Avoided& avoided);

  Amounts total_;
  Amounts room_;
  std::vector<Slot> slots_;
  std::vector<uint32_t> free_slots_;  // a stack, with the slots that had a grant at the bottom
  ItemLists free_items_;              // the longest unused come first
  std::vector<Team> teams_;           // Each has a member.
  CpuPool cpus_;
};

}  // namespace fanmill::worker

#endif  // FANMILL_WORKER_RESOURCE_POOL_H_
