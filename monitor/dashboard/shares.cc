#include "monitor/dashboard/shares.h"

#include <algorithm>
#include <map>
#include <tuple>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "lib/core/count_text.h"
#include "lib/core/needs.h"
#include "lib/core/size_text.h"
#include "monitor/dashboard/queues.h"

namespace fanmill::dashboard {
namespace {

using NamedAmounts = std::vector<std::pair<std::string, uint64_t>>;

// `has` is an Offer or an OwnerActivity. The result omits amounts of 0.
template <class Message>
NamedAmounts AmountsIn(uint64_t slots, const Message& has) {
  NamedAmounts amounts = {{kScarceCpus, slots}, {kScarceMemory, has.memory_bytes()}};
  for (const v1::Amount& item : has.items()) amounts.emplace_back(item.name(), item.count());
  std::erase_if(amounts, [](const auto& each) { return each.second == 0; });
  return amounts;
}

std::string AmountText(const std::string& resource, uint64_t amount) {
  if (resource == kScarceCpus) return CountText(amount, "slot");
  if (resource == kScarceMemory) return SizeText(amount) + " of memory";
  return absl::StrCat(amount, " ", resource);
}

std::string ListText(const NamedAmounts& amounts) {
  return absl::StrJoin(amounts, ", ", [](std::string* text, const auto& each) {
    *text += AmountText(each.first, each.second);
  });
}

}  // namespace

std::vector<ResourceUse> ResourcesOf(const v1::CommandReply& status, const Owners& owners) {
  std::map<std::string, ResourceUse> all = {{kScarceCpus, {}}};
  for (const v1::Member& member : status.members()) {
    if (member.role() != v1::WORKER || !member.ready() || member.gone()) continue;
    for (const auto& [name, amount] : AmountsIn(member.slots(), member.offer())) {
      all[name].offered += amount;
    }
  }
  for (const v1::OwnerActivity& owner : owners) {
    for (const auto& [name, amount] : HeldBy(owner)) all[name].used += amount;
  }
  for (const v1::BatchProgress& batch : status.batches()) {
    const std::string& scarce = batch.scarce();
    if (batch.closed() || scarce.empty() || scarce == kScarceTime || scarce == kScarceTags)
      continue;
    ++all[scarce].waiting_batches;
  }
  std::vector<ResourceUse> resources;
  for (auto& [name, resource] : all) {
    resource.name = name;
    resources.push_back(std::move(resource));
  }
  std::ranges::stable_sort(resources, {}, [](const ResourceUse& each) {
    return std::tuple(each.name != kScarceCpus, each.name != kScarceMemory,
                      each.used + each.waiting_batches == 0);
  });
  resources.resize(std::min(resources.size(), kResourcesShownMax));
  return resources;
}

NamedAmounts HeldBy(const v1::OwnerActivity& owner) { return AmountsIn(owner.slots(), owner); }

std::string UseText(const ResourceUse& resource) {
  const bool is_size = resource.name == kScarceMemory && resource.used > 0;
  return absl::StrCat(is_size ? SizeText(resource.used) : absl::StrCat(resource.used), " of ",
                      AmountText(resource.name, resource.offered));
}

std::string HeldText(const v1::OwnerActivity& owner) { return ListText(HeldBy(owner)); }

std::string OfferText(const v1::Offer& offer) {
  std::string amounts = ListText(AmountsIn(0, offer));
  if (offer.tags().empty()) return amounts;
  return absl::StrCat(amounts, amounts.empty() ? "" : "; ",
                      "tags: ", absl::StrJoin(offer.tags(), ", "));
}

bool IsShared(const v1::CommandReply& status) {
  const auto has_needs = [](const v1::BatchProgress& batch) {
    return !batch.closed() && NeedsGrant(batch.needs());
  };
  return std::ranges::any_of(status.batches(), has_needs) || QueuesOf(status, {}).size() > 1;
}

}  // namespace fanmill::dashboard
