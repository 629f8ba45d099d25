// Resources: the memory, the items and the tags of one worker, as its user writes them. Only the
// worker knows the names of its items; other processes get their numbers. R164
#ifndef FANMILL_LIB_CORE_RESOURCES_H_
#define FANMILL_LIB_CORE_RESOURCES_H_

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "proto/fanmill.pb.h"

namespace fanmill {

struct Resources {
  uint64_t memory_bytes = 0;
  std::map<std::string, std::vector<std::string>> items;  // by resource; a list may be empty
  std::vector<std::string> tags;

  // These two return an error that continues after the name of the option, or an empty text.
  // Adds "gpu=0,1" or "licence=1-4". "gpu=none" adds an empty list, and "gpu=auto" the item "auto".
  std::string AddOffer(std::string_view text);
  std::string AddTags(std::string_view text);  // "ssd,fast"

  v1::Offer ToOffer() const;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_CORE_RESOURCES_H_
