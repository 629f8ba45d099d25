#include "lib/core/needs.h"

#include <set>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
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

bool IsShare(const v1::Amount& amount) { return amount.shares() != 0; }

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
  if (const v1::Amount* share = FindShare(needs)) {  // R240
    if (share->count() != 1 || share->shares() < 2 || share->shares() > kSharesMax) {
      return "invalid share";
    }
    if (std::ranges::count_if(needs.items(), IsShare) > 1) return "shares of several resources";
  }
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
  if (std::ranges::any_of(offer.items(), IsShare)) return "a share in an offer";
  return TagBudget().Take(offer.tags()) ? nullptr : "invalid or too many tags";
}

const char* WhyInvalid(const v1::Order& order) {
  const int batches = order.after_size() + order.after_any_size();
  if (static_cast<size_t>(batches) > kEarlierBatchesMax) return "too many earlier batches";
  const auto zeros =
      std::ranges::count(order.after(), 0) + std::ranges::count(order.after_any(), 0);
  return zeros == 0 ? nullptr : "missing batch id";
}

const v1::Amount* FindShare(const v1::Needs& needs) {
  const auto found = std::ranges::find_if(needs.items(), IsShare);
  return found == needs.items().end() ? nullptr : &*found;
}

std::string TypedAmount(const v1::Amount& amount) {
  return absl::StrCat(amount.name(), "=", amount.count(),
                      IsShare(amount) ? absl::StrCat("/", amount.shares()) : "");
}

}  // namespace fanmill
