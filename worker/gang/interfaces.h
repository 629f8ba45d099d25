// Lists the network interfaces of this host.
#ifndef FANMILL_WORKER_GANG_INTERFACES_H_
#define FANMILL_WORKER_GANG_INTERFACES_H_

#include <string>
#include <vector>

namespace fanmill {

struct NetworkInterface {
  std::string name;
  std::string address;  // numeric; a link-local IPv6 address has its zone
};

// Returns an entry for each IP address of a running interface, in the kernel's order.
std::vector<NetworkInterface> NetworkInterfaces();

}  // namespace fanmill

#endif  // FANMILL_WORKER_GANG_INTERFACES_H_
