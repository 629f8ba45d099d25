#include "monitor/doctor/ports.h"

#include "absl/strings/str_cat.h"
#include "lib/net/file_room.h"

namespace fanmill::cli {
namespace {

constexpr size_t kForeignBytesShown = 40;

std::string ListenerFix(const Address& address) {
  return absl::StrCat("find that program with ",
                      address.tcp() ? absl::StrCat("ss -ltnp 'sport = :", address.port, "'")
                                    : std::string("ss -lxp"),
                      " on that host");
}

}  // namespace

std::optional<Problem> PortProblem(const Knock& knock, const Address& address,
                                   const PortOwner& owner) {
  const std::string at = address.ForPeople();
  switch (knock.answer) {
    case Knock::Answer::kClosed:
      return Problem{
          "port_closed", absl::StrCat(owner.name, " does not listen at ", at, ": ", knock.detail),
          IsLocal(address) ? owner.restart
                           : absl::StrCat(owner.restart, ". If it runs, ",
                                          FirewallFix(address.Endpoint(), "this machine"))};
    case Knock::Answer::kUnreachable:
      return Problem{
          "port_unreachable",
          absl::StrCat("this machine cannot reach ", owner.name, " at ", at, ": ", knock.detail),
          address.tcp() ? FirewallFix(address.Endpoint(), "this machine") +
                              "; without a route, use fanmill-relay on a gateway"
                        : "check the permissions of that path"};
    case Knock::Answer::kMute:
      return Problem{"port_mute",
                     absl::StrCat("the program at ", at, " accepts connections and sends nothing: ",
                                  owner.name, " is suspended, or another program has its port"),
                     ListenerFix(address) + "; kill -CONT resumes a suspended process"};
    case Knock::Answer::kForeign: {
      const std::string line = knock.detail.substr(0, knock.detail.find_first_of("\r\n"));
      return Problem{
          "other_program",
          absl::StrCat("a program other than ", owner.name, " listens at ", at, "; it ",
                       line.empty() ? "closed the connection"
                                    : "sent '" + line.substr(0, kForeignBytesShown) + "'"),
          "check the address, or " + ListenerFix(address)};
    }
    case Knock::Answer::kFull:
      return Problem{"files_limit",
                     absl::StrCat(owner.name, " at ", at, " is full: ", knock.detail), kFullCure};
    case Knock::Answer::kZeromq:
      break;
  }
  return std::nullopt;
}

std::string EndpointText(const std::string& endpoint) {
  const absl::StatusOr<Address> address = ParseEndpoint(endpoint);
  return address.ok() ? address->ForPeople() : endpoint;
}

std::string FirewallFix(const std::string& endpoint, const std::string& from) {
  const absl::StatusOr<Address> address = ParseEndpoint(endpoint);
  if (!address.ok() || !address->tcp())
    return absl::StrCat("make ", endpoint, " reachable from ", from);
  return absl::StrCat("allow TCP port ", address->port, " of ", address->host, " for ", from,
                      " in the firewall, such as with ufw allow ", address->port, "/tcp");
}

std::string MtuFix(const std::string& endpoint, const std::string& host) {
  return absl::StrCat("compare the MTU (ip link) of ", host, ", of ",
                      ParseEndpoint(endpoint).value_or(Address()).host,
                      " and of the switches and tunnels between them, and set all to the smallest. "
                      "ping -M do -s 1472 tests an MTU of 1500");
}

// Unless the user has chosen others, a cluster at port N000 has the lanes N100 to N999.
std::string LaneFirewallFix(const std::string& endpoint, const std::string& from) {
  const int thousand = ParseEndpoint(endpoint).value_or(Address()).port / 1000 * 1000;
  return absl::StrCat("allow the whole range of --lane-ports for ", from,
                      " in the firewall, such as with ufw allow ", thousand + 100, ":",
                      thousand + 999, "/tcp");
}

}  // namespace fanmill::cli
