#include "lib/core/needs.h"

#include <set>

#include "absl/strings/ascii.h"
#include "lib/core/limits.h"

namespace fanmill {
namespace {

// Counts tags against their limits.
class TagBudget {
 public:
  bool Take(const google::protobuf::RepeatedPtrField<std::string>& tags) {
    for (const std::string& tag : tags) {
      bytes_ += tag.size();
      if (++count_ > kTagsMax || bytes_ > kTagsBytesMax || !IsTag(tag)) return false;
    }
    return true;
  }

 private:
  size_t count_ = 0;
  size_t bytes_ = 0;
};

bool AreAmounts(const google::protobuf::RepeatedPtrField<v1::Amount>& amounts) {
  std::set<std::string_view> names;
  return std::ranges::all_of(amounts, [&](const v1::Amount& amount) {
    return IsResourceName(amount.name()) && amount.count() > 0 && amount.count() <= kItemsMax &&
           names.insert(amount.name()).second && names.size() <= kResourcesMax;
  });
}

}  // namespace

bool IsResourceName(std::string_view name) {
  if (name.empty() || name.size() > kResourceNameBytesMax || !absl::ascii_islower(name[0])) {
    return false;
  }
  if (name == kScarceCpus || name == kScarceMemory || name == kScarceTime || name == kScarceTags) {
    return false;
  }
  return std::ranges::all_of(
      name, [](char c) { return absl::ascii_islower(c) || absl::ascii_isdigit(c) || c == '_'; });
}

bool IsTag(std::string_view tag) {
  return !tag.empty() && tag.size() <= kNameBytesMax && std::ranges::none_of(tag, [](char c) {
    return c == ',' || c == ' ' || absl::ascii_iscntrl(c);
  });
}

const char* WhyInvalid(const v1::Needs& needs) {
  if (needs.cpus() > kSlotsPerWorkerMax) return "too many CPUs";
  if (std::max(needs.memory_bytes(), needs.memory_max_bytes()) > kMemoryBytesMax) {
    return "too much memory";
  }
  if (needs.memory_max_bytes() != 0 &&
      (needs.memory_bytes() == 0 || needs.memory_max_bytes() < needs.memory_bytes())) {
    return "invalid largest memory";
  }
  if (!AreAmounts(needs.items())) return "invalid or too many resources";
  TagBudget budget;
  const bool fine =
      budget.Take(needs.not_on()) && std::ranges::all_of(needs.on(), [&](const v1::Tags& tags) {
        return !tags.any().empty() && budget.Take(tags.any());
      });
  return fine ? nullptr : "invalid or too many tags";
}

const char* WhyInvalid(const v1::Offer& offer) {
  if (offer.memory_bytes() > kMemoryBytesMax) return "too much memory";
  if (!AreAmounts(offer.items())) return "invalid or too many resources";
  return TagBudget().Take(offer.tags()) ? nullptr : "invalid or too many tags";
}

const char* WhyInvalid(const v1::Order& order) {
  const int batches = order.after_size() + order.after_any_size();
  if (static_cast<size_t>(batches) > kEarlierBatchesMax) return "too many earlier batches";
  const auto zeros =
      std::ranges::count(order.after(), 0) + std::ranges::count(order.after_any(), 0);
  return zeros == 0 ? nullptr : "missing batch id";
}

}  // namespace fanmill
