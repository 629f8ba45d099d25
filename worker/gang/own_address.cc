#include "worker/gang/own_address.h"

#include "lib/core/gang.h"
#include "lib/net/own_cluster.h"
#include "lib/net/people.h"
#include "worker/gang/interfaces.h"

namespace fanmill {
namespace {

std::string AddressTowards(const Address& to) {
  const std::string own = to.tcp() ? OwnHostTowards(to).value_or("") : "127.0.0.1";
  return IsAddressText(own) ? own : "";
}

bool ServesOtherHosts(const std::string& address) {
  return !address.empty() && IsAddressText(address) && !IsLocal(Address{address, 0, ""});
}

}  // namespace

std::string AddressForGangs(const Address& servers, const std::string& key_file) {
  std::string own = AddressTowards(servers);
  if (ServesOtherHosts(own) || key_file.empty()) return own;
  // Behind a door, the servers and the workers of their machine use loopback.
  const std::string door = DoorIn(PeopleFolderOf(key_file));
  if (door.empty()) return own;
  const absl::StatusOr<Address> named = ParseAddress(door, kControlPort);
  if (std::string outer = named.ok() ? AddressTowards(*named) : ""; ServesOtherHosts(outer))
    return outer;
  // Debian maps a machine's own name to 127.0.1.1, and only the other machines may know the name.
  for (const NetworkInterface& each : NetworkInterfaces()) {
    if (ServesOtherHosts(each.address)) return each.address;
  }
  return own;
}

}  // namespace fanmill
