// GangState: what the ventilator knows about a gang besides its tasks. No journal has it, so the
// workers supply it again after a restart. R284, R285
#ifndef FANMILL_VENTILATOR_BATCH_GANG_STATE_H_
#define FANMILL_VENTILATOR_BATCH_GANG_STATE_H_

#include <bitset>
#include <cstdint>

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

struct GangState {
  const uint32_t parts;  // 0: the batch is no gang
  uint32_t port = 0;     // as in GangPlace; 0: no worker is known to have a part
  std::bitset<kPartsMax> prepared = {};
  GangWait wait = {};
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_BATCH_GANG_STATE_H_
