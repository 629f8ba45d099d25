// Adds up the resources of a cluster: the offers of its workers, and the parts that running tasks
// hold. A resource has the name of IdleCause.scarce; "cpus" are slots, and "memory" counts bytes.
#ifndef FANMILL_MONITOR_DASHBOARD_SHARES_H_
#define FANMILL_MONITOR_DASHBOARD_SHARES_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "proto/fanmill.pb.h"

namespace fanmill::dashboard {

inline constexpr size_t kResourcesShownMax = 18;

using Owners = google::protobuf::RepeatedPtrField<v1::OwnerActivity>;

struct ResourceUse {
  std::string name;
  uint64_t offered = 0;  // by the ready workers
  uint64_t used = 0;
  uint64_t waiting_batches = 0;  // among those that the status lists
};

// Returns the slots, the memory if a worker offers it, and then the items. Items that are scarce or
// in use come first.
std::vector<ResourceUse> ResourcesOf(const v1::CommandReply& status, const Owners& owners);

// Returns the resources that the owner holds, with their amounts.
std::vector<std::pair<std::string, uint64_t>> HeldBy(const v1::OwnerActivity& owner);

// Returns "14 of 16 slots", "8 GiB of 60 GiB of memory" or "2 of 2 gpu".
std::string UseText(const ResourceUse& resource);
// Returns "10 slots, 8 GiB of memory, 2 gpu".
std::string HeldText(const v1::OwnerActivity& owner);
// Returns "60 GiB of memory, 2 gpu; tags: ssd, fast", or an empty text. The caller escapes it.
std::string OfferText(const v1::Offer& offer);

// Returns true if the unfinished batches have several owners, or if one of them has needs.
bool IsShared(const v1::CommandReply& status);

}  // namespace fanmill::dashboard

#endif  // FANMILL_MONITOR_DASHBOARD_SHARES_H_
