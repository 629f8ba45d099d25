// Converts between the items of an attempt and their text, such as "gpu=0,1 licence=3". R201
#ifndef FANMILL_LIB_CORE_ITEMS_TEXT_H_
#define FANMILL_LIB_CORE_ITEMS_TEXT_H_

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace fanmill {

using ItemLists = std::map<std::string, std::vector<std::string>>;  // by resource
using ItemLabels = std::set<std::string>;  // A label is the text of one item, such as "gpu=1".

// Both omit the items that do not fit into kItemsTextBytesMax.
std::string FormatItems(const ItemLists& items);
std::string FormatLabels(const ItemLabels& labels);

// Both accept any text, and skip its invalid parts.
ItemLists ParseItems(std::string_view text);
ItemLabels ParseLabels(std::string_view text);

inline std::string ItemLabel(const std::string& resource, const std::string& item) {
  return resource + "=" + item;
}
// Returns the number of the labels that belong to the resource.
size_t CountItems(const ItemLabels& labels, const std::string& resource);

}  // namespace fanmill

#endif  // FANMILL_LIB_CORE_ITEMS_TEXT_H_
