// Decides at which address the parts on other hosts reach this worker. R283
#ifndef FANMILL_WORKER_GANG_OWN_ADDRESS_H_
#define FANMILL_WORKER_GANG_OWN_ADDRESS_H_

#include <string>

#include "lib/net/address.h"

namespace fanmill {

// Returns the address for LeaseHello, or "". `servers` is the controller or the door.
std::string AddressForGangs(const Address& servers, const std::string& key_file);

}  // namespace fanmill

#endif  // FANMILL_WORKER_GANG_OWN_ADDRESS_H_
