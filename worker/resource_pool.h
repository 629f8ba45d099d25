// ResourcePool decides which CPUs, memory and items of the worker the tasks in each slot hold. It
// never assigns more than the worker has, and never an item twice. It does not decide which task is
// next; SlotSchedule does. R165
#ifndef FANMILL_WORKER_RESOURCE_POOL_H_
#define FANMILL_WORKER_RESOURCE_POOL_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "lib/core/items_text.h"
#include "lib/core/local.h"
#include "lib/core/resources.h"
#include "lib/core/suits.h"

namespace fanmill::worker {

class ResourcePool {
 public:
  using Avoided = google::protobuf::RepeatedPtrField<std::string>;  // as in TaskChunk

  ResourcePool(uint32_t slots, const Resources& resources);

  const Amounts& total() const { return total_; }
  const Amounts& room() const { return room_; }  // the free resources

  // These two take resources for tasks of the batch, and return the slot of the tasks. A task with
  // several CPUs has one slot number too. REQUIRES: the resources fit into room().
  uint32_t TakeOneCpu();
  // A tool process keeps its grant while it lives. So the batch gets a slot and the items that it
  // had before, if they are free. `granted_cpus` becomes Grant::cpus. It takes avoided items only
  // if it lacks others. R201
  uint32_t Take(uint32_t batch, const Amounts& task, uint32_t granted_cpus, const Avoided& avoided);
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
  };

  std::vector<std::string> TakeItems(const std::string& name, uint32_t count, const Grant* earlier,
                                     const Avoided& avoided);

  Amounts total_;
  Amounts room_;
  std::vector<Slot> slots_;
  std::vector<uint32_t> free_slots_;  // a stack, with the slots that had a grant at the bottom
  ItemLists free_items_;              // the longest unused come first
};

}  // namespace fanmill::worker

#endif  // FANMILL_WORKER_RESOURCE_POOL_H_
