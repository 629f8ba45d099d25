#include "relay/gate/strangers.h"

#include <algorithm>
#include <utility>

namespace fanmill::relay {

std::optional<uint64_t> Strangers::Add(const std::string& host, uint64_t connection) {
  by_host_[host].insert(connection);
  if (++count_ <= most_) return std::nullopt;
  const auto busiest = std::ranges::max_element(by_host_, {}, [](const auto& entry) {
    return std::pair(entry.second.size(), *entry.second.rbegin());
  });
  return *busiest->second.rbegin();
}

void Strangers::Remove(const std::string& host, uint64_t connection) {
  const auto found = by_host_.find(host);
  if (found == by_host_.end()) return;
  count_ -= found->second.erase(connection);
  if (found->second.empty()) by_host_.erase(found);
}

}  // namespace fanmill::relay
