#include "lib/core/resources.h"

#include <algorithm>
#include <set>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "lib/core/limits.h"
#include "lib/core/needs.h"
#include "lib/core/printable.h"

namespace fanmill {
namespace {

std::string InQuotes(std::string_view text) { return "'" + Printable(text, 64) + "'"; }

// Appends the item, or the numbers of a range such as "1-4". Returns false if it is neither.
bool AppendItems(const std::string& text, std::vector<std::string>& items) {
  if (!IsTag(text) || text.size() > kItemBytesMax) return false;
  const size_t dash = text.find('-');
  if (dash == std::string::npos || text.find_first_not_of("0123456789-") != std::string::npos) {
    items.push_back(text);
    return true;
  }
  uint32_t first = 0;
  uint32_t last = 0;
  if (!absl::SimpleAtoi(text.substr(0, dash), &first) ||
      !absl::SimpleAtoi(text.substr(dash + 1), &last) || last < first) {
    return false;
  }
  for (uint64_t item = first; item <= last && items.size() <= kItemsMax; ++item) {
    items.push_back(std::to_string(item));
  }
  return true;
}

}  // namespace

std::string Resources::AddOffer(std::string_view text) {
  const size_t equals = text.find('=');
  const std::string name(text.substr(0, equals));
  if (equals == std::string_view::npos || !IsResourceName(name)) {
    return absl::StrCat("invalid offer ", InQuotes(text),
                        " (expected a lower-case name and its items, such as gpu=0,1 or "
                        "licence=1-4; the names cpus, memory, time and tags are reserved)");
  }
  if (items.contains(name)) return absl::StrCat(name, " is offered twice; list its items once");
  if (items.size() == kResourcesMax) {
    return absl::StrCat("a worker can offer at most ", kResourcesMax, " resources");
  }
  const std::string list(text.substr(equals + 1));
  std::vector<std::string> added;
  for (const std::string& item : std::vector<std::string>(absl::StrSplit(list, ','))) {
    if (!AppendItems(item, added)) {
      return absl::StrCat("invalid item ", InQuotes(item), " of ", name,
                          " (expected a name of at most ", kItemBytesMax,
                          " bytes without spaces, or a range such as 1-4)");
    }
    if (added.size() > kItemsMax) return absl::StrCat(name, " has more than ", kItemsMax, " items");
  }
  std::set<std::string_view> seen;
  for (const std::string& item : added) {
    if (!seen.insert(item).second) return absl::StrCat(name, " lists ", InQuotes(item), " twice");
  }
  items[name] = list == "none" ? std::vector<std::string>() : std::move(added);
  return "";
}

std::string Resources::AddTags(std::string_view text) {
  for (const std::string& tag : std::vector<std::string>(absl::StrSplit(std::string(text), ','))) {
    if (!IsTag(tag) || !IsUtf8(tag)) {
      return absl::StrCat("invalid tag ", InQuotes(tag), " (expected a word without spaces)");
    }
    if (std::ranges::find(tags, tag) == tags.end()) tags.push_back(tag);
    if (tags.size() > kTagsMax) break;
  }
  if (WhyInvalid(ToOffer()) == nullptr) return "";
  return absl::StrCat("a worker can have at most ", kTagsMax, " tags of ", kTagsBytesMax,
                      " bytes in all");
}

v1::Offer Resources::ToOffer() const {
  v1::Offer offer;
  offer.set_memory_bytes(memory_bytes);
  for (const auto& [name, list] : items) {
    if (list.empty()) continue;
    v1::Amount& amount = *offer.add_items();
    amount.set_name(name);
    amount.set_count(static_cast<uint32_t>(list.size()));
  }
  for (const std::string& tag : tags) offer.add_tags(tag);
  return offer;
}

}  // namespace fanmill
