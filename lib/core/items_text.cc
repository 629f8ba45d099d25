#include "lib/core/items_text.h"

#include <algorithm>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "lib/core/limits.h"
#include "lib/core/needs.h"

namespace fanmill {

std::string FormatItems(const ItemLists& items) {
  std::string text;
  for (const auto& [resource, list] : items) {
    std::string before = (text.empty() ? "" : " ") + resource + "=";
    for (const std::string& item : list) {
      if (text.size() + before.size() + item.size() > kItemsTextBytesMax) break;
      text += before + item;
      before = ",";
    }
  }
  return text;
}

std::string FormatLabels(const ItemLabels& labels) {
  return FormatItems(ParseItems(absl::StrJoin(labels, " ")));
}

ItemLists ParseItems(std::string_view text) {
  using Words = std::vector<std::string>;
  ItemLists items;
  if (text.empty()) return items;
  for (const std::string& word : Words(absl::StrSplit(std::string(text), ' '))) {
    const std::string resource = word.substr(0, word.find('='));
    if (resource == word || !IsResourceName(resource)) continue;
    for (const std::string& item : Words(absl::StrSplit(word.substr(resource.size() + 1), ','))) {
      if (IsTag(item) && item.size() <= kItemBytesMax) items[resource].push_back(item);
    }
  }
  return items;
}

ItemLabels ParseLabels(std::string_view text) {
  ItemLabels labels;
  for (const auto& [resource, list] : ParseItems(text)) {
    for (const std::string& item : list) labels.insert(ItemLabel(resource, item));
  }
  return labels;
}

size_t CountItems(const ItemLabels& labels, const std::string& resource) {
  const std::string start = ItemLabel(resource, "");
  return static_cast<size_t>(std::ranges::count_if(
      labels, [&start](const std::string& label) { return label.starts_with(start); }));
}

}  // namespace fanmill
