// GangState: what the ventilator knows about a gang besides its tasks. No journal has it, so the
// workers supply it again after a restart. R284, R285
#ifndef FANMILL_VENTILATOR_BATCH_GANG_STATE_H_
#define FANMILL_VENTILATOR_BATCH_GANG_STATE_H_

#include <bitset>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "lib/core/limits.h"

namespace fanmill::ventilator {

// The reason why a gang has not started, as the scheduler last found it. R287
struct GangWait {
  uint32_t suiting_hosts = 0;
  uint32_t hosts_with_room = 0;
  uint32_t behind = 0;  // This other gang gathers now.
  bool lacks_ports = false;
  bool has_twins = false;  // Suiting workers share a host name or an address, but not both.

  bool operator==(const GangWait&) const = default;
};

// Gives one name to the hosts that share an address, as a container does with its machine. R283
class HostsOfParts {
 public:
  void Merge(std::string_view a, std::string_view b) {
    if (Of(a) != Of(b)) merged_into_.emplace(Of(b), Of(a));
  }
  std::string_view Of(std::string_view host) const {
    for (auto at = merged_into_.find(host); at != merged_into_.end(); at = merged_into_.find(host))
      host = at->second;
    return host;
  }
  bool has_merged() const { return !merged_into_.empty(); }

 private:
  std::map<std::string, std::string, std::less<>> merged_into_;
};

struct GangState {
  const uint32_t parts;  // 0: the batch is no gang
  uint32_t port = 0;     // as in GangPlace; 0: no worker is known to have a part
  std::bitset<kPartsMax> prepared = {};
  GangWait wait = {};
  HostsOfParts hosts = {};  // of the suiting workers, as the scheduler last found them
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_BATCH_GANG_STATE_H_
