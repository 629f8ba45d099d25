#include "ventilator/schedule/turn_text.h"

#include <algorithm>
#include <cstdint>
#include <vector>

#include "lib/core/count_text.h"
#include "lib/core/duration_text.h"
#include "lib/core/gang.h"
#include "lib/core/needs.h"
#include "lib/core/printable.h"
#include "lib/core/size_text.h"

namespace fanmill::ventilator {
namespace {

constexpr uint64_t kCostsSearched = 256;
constexpr size_t kOwnersNamedMax = 4;
constexpr size_t kOwnerBytesShown = 32;

uint64_t RoundedSlots(const Sharer& sharer) {
  return static_cast<uint64_t>((sharer.places + Holding::kWhole / 2) / Holding::kWhole);
}

uint64_t ItemsOf(const Sharer& sharer, const std::string& name) {
  const auto found = sharer.items.find(name);
  return found == sharer.items.end() ? 0 : static_cast<uint64_t>(found->second.Held());
}

// Returns " (alice 34, bob 8)". It counts the items of `resource`, or slots if that is empty.
std::string HoldersText(const Shares& shares, const std::string& resource) {
  std::string text;
  size_t holders = 0;
  for (const auto& [name, owner] : shares.owners()) {
    const uint64_t held = resource.empty() ? RoundedSlots(owner) : ItemsOf(owner, resource);
    if (held == 0 || ++holders > kOwnersNamedMax) continue;
    text += holders == 1 ? "" : ", ";
    text += name.empty() ? "no owner" : Printable(name, kOwnerBytesShown);
    text += " " + std::to_string(held);
  }
  if (holders > kOwnersNamedMax) text = "shared by " + CountText(holders, "owner");
  return text.empty() ? "" : " (" + text + ")";
}

std::string InUseText(const Lanes& lanes, const BatchShares& batch) {
  const Shares& shares = lanes.shares();
  const std::string& scarce = batch.scarce;
  const Amounts& task = batch.batch->needs.amounts;
  if (RoundedSlots(shares.cluster()) >= lanes.ready_slots()) {
    return (lanes.ready_slots() == 1
                ? "the only slot is"
                : "all " + std::to_string(lanes.ready_slots()) + " slots are") +
           " in use" + HoldersText(shares, "");
  }
  if (const auto items = task.items.find(scarce); items != task.items.end()) {
    const std::string amount =
        scarce == task.shared ? "a free share of " : std::to_string(items->second) + " free ";
    return "no worker has " + amount + scarce + HoldersText(shares, scarce);
  }
  if (scarce == kScarceMemory) {
    const uint64_t bytes = std::max(task.memory_bytes, batch.batch->MemoryWanted());
    return "no worker has " + SizeText(bytes) + " of free memory";
  }
  if (scarce == kScarceCpus && task.cpus > 1) {
    return "no worker has " + std::to_string(task.cpus) + " free CPUs" + HoldersText(shares, "");
  }
  if (batch.reserved.empty() && shares.cluster().slots.Units() > shares.cluster().slots.Held()) {
    return "the free slots are reserved for a task of another batch";
  }
  return "no worker that may run its tasks has a free slot" + HoldersText(shares, "");
}

bool IsNext(const Shares& shares, const BatchShares& batch) {
  const OwnerShares& own = *batch.owner;
  if (own.waiting.size() > 1 || batch.batch->needs.amounts != Amounts()) return false;
  return std::ranges::all_of(shares.owners(), [&own](const auto& entry) {
    const OwnerShares& other = entry.second;
    return &other == &own || other.listed != own.listed || other.slots.Units() > own.slots.Units();
  });
}

std::string OutlookText(const Shares& shares, const BatchShares& batch) {
  const int32_t priority = batch.batch->spec.priority();
  if (!batch.reserved.empty()) return "a worker is making room for this batch";
  if (priority < batch.owner->highest_priority) {
    return "batch " + std::to_string(batch.owner->highest_batch) + " has a higher priority";
  }
  if (priority < 0) return "with a priority below 0, this batch comes after all others";
  return IsNext(shares, batch) ? "this batch gets the next free one"
                               : "this batch waits for its turn";
}

}  // namespace

Duration TimeWanted(const Batch& batch) {
  uint64_t least_ns = UINT64_MAX;
  const auto consider = [&](uint64_t task) {
    if (batch.states.IsFree(task)) least_ns = std::min(least_ns, batch.costs.TimeWantedNs(task));
  };
  // The frontier of a batch with no_rerun cannot pass over a task. R151
  const uint64_t searched =
      batch.blocks.times_vary() && !batch.spec.no_rerun() ? kCostsSearched : 1;
  if (!batch.waiting.again().empty()) consider(batch.waiting.again().ranges().begin()->first);
  const std::vector<LookAhead::Entry>& ahead = batch.fresh.ahead().entries();
  for (uint64_t back = 1; back <= std::min<uint64_t>(searched, ahead.size()); ++back) {
    // Ranks keep their order, so the highest one has to fit.
    consider(ahead[batch.blocks.times_vary() ? ahead.size() - back : 0].task);
  }
  const uint64_t next = batch.fresh.next();
  for (uint64_t task = next; task < std::min(batch.accepted(), next + searched); ++task) {
    consider(task);
  }
  if (least_ns == UINT64_MAX) least_ns = batch.costs.learned_ns();
  return Micros(static_cast<int64_t>(least_ns / 1000));
}

std::string NoWorkerText(Instant now, const Mill& mill, const Batch& batch) {
  const ReadyHosts& ready = mill.ready_hosts;
  Needs needs = batch.needs;
  if (ready.Of(needs).empty()) {  // R94, R153
    const std::string& mismatch = ready.WhyNone(needs);
    if (!mismatch.empty()) return mismatch;
    return "waiting for workers with handler '" + Printable(needs.handler, 64) + "': none is ready";
  }
  if (const Duration wanted = TimeWanted(batch); ready.PlacesUntil(needs, now + wanted) == 0) {
    return "no worker has enough time left for a task" +
           (wanted < Seconds(1) ? "" : " of " + ClockText(wanted)) +
           "; it needs a new worker with more time";
  }
  if (batch.MemoryWanted() == 0 || batch.fresh.size() > 0) return "";
  needs.amounts.memory_bytes = batch.MemoryWanted();  // R167
  const std::string& mismatch = ready.WhyNone(needs);
  return mismatch.empty() ? "" : "a task has to run again with more memory, but " + mismatch;
}

std::string FewHostsText(const Mill& mill, const Batch& gang) {
  const uint32_t hosts = gang.gang.wait.suiting_hosts;
  const std::string counts = "needs " + CountText(gang.gang.parts, "host") + ", and " +
                             (hosts == 0 ? "none" : std::to_string(hosts)) +
                             (hosts > 1 ? " suit it" : " suits it");
  Needs anywhere = gang.needs;
  anywhere.reach = Reach::kNone;
  const size_t with_address = mill.ready_hosts.Of(gang.needs).size();
  if (mill.ready_hosts.Of(anywhere).size() > with_address) return counts + "; " + kNoAddressText;
  anywhere.revision = 0;
  if (mill.ready_hosts.Of(anywhere).size() > with_address)
    return counts + "; other workers are too old";
  if (gang.gang.wait.has_twins)
    return counts + "; workers with the same host name or the same address count as one host";
  if (with_address > hosts)
    return counts + "; other workers have too little time left, or still run a lost task";
  const std::string& why = mill.ready_hosts.WhyNone(gang.needs);
  return why.empty() ? counts : counts + ": " + why;
}

std::string TurnText(const Lanes& lanes, const Batch& batch) {
  const BatchShares* shares = lanes.shares().Find(batch.id);
  if (shares == nullptr || shares->listed == 0 || shares->awaited > 0) return "";
  if (lanes.shares().cluster().places == 0) return "no worker may take its tasks at the moment";
  return InUseText(lanes, *shares) + "; " + OutlookText(lanes.shares(), *shares);
}

}  // namespace fanmill::ventilator
