#include "worker/gang/interfaces.h"

#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>

namespace fanmill {

std::vector<NetworkInterface> NetworkInterfaces() {
  std::vector<NetworkInterface> found;
  ifaddrs* list = nullptr;
  if (getifaddrs(&list) != 0) return found;
  for (const ifaddrs* each = list; each != nullptr; each = each->ifa_next) {
    if (each->ifa_addr == nullptr || (each->ifa_flags & IFF_RUNNING) == 0) continue;
    const socklen_t size =
        each->ifa_addr->sa_family == AF_INET ? sizeof(sockaddr_in) : sizeof(sockaddr_in6);
    char host[NI_MAXHOST];
    if (getnameinfo(each->ifa_addr, size, host, sizeof host, nullptr, 0, NI_NUMERICHOST) == 0)
      found.push_back({each->ifa_name, host});
  }
  freeifaddrs(list);
  return found;
}

}  // namespace fanmill
