#include "lib/client/why_joining.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "lib/core/names.h"
#include "lib/net/address.h"

namespace fanmill::client {
namespace {

// Why the worker cannot work with the ventilator or the sink; empty if no reason is known.
std::string Obstacle(const v1::CommandReply& status, const v1::Member& worker, v1::Role role,
                     const absl::StatusOr<Address>& address) {
  const std::string name(RoleName(role));
  const auto found =
      std::find_if(status.members().begin(), status.members().end(),
                   [role](const v1::Member& member) { return member.role() == role; });
  if (found == status.members().end()) {
    return absl::StrCat("there is no ", name, "; start one with fanmill-", name);
  }
  if (found->gone()) return absl::StrCat("no contact with the ", name);
  if (!worker.via().empty()) return "";  // only the relay has to reach the address
  if (!address.ok() || !IsLocal(*address) || found->host() == worker.host()) return "";
  return absl::StrCat("the ", name, " listens on ", address->ForPeople(),
                      ", which other machines cannot reach; restart it with --listen ADDRESS");
}

}  // namespace

std::string WhyJoining(const v1::CommandReply& status, const v1::Member& member) {
  if (member.role() != v1::WORKER || member.ready() || member.gone()) return "";
  const auto ventilator = ParseEndpoint(status.state().ventilator().lease());
  const auto sink = ParseEndpoint(status.state().sink().results());
  std::string why = Obstacle(status, member, v1::VENTILATOR, ventilator);
  if (why.empty()) why = Obstacle(status, member, v1::SINK, sink);
  if (!why.empty() || !ventilator.ok() || !sink.ok()) return why;
  return absl::StrCat("connecting to the ventilator (", ventilator->ForPeople(), ") and the sink (",
                      sink->ForPeople(), ")");
}

}  // namespace fanmill::client
