// The door in the directory of its cluster. Both files outlast `fanmill down`:
//   door           NAME:PORT, as typed
//   fleet.ticket   the ticket that hosts and jobs get instead of the cluster's key
#ifndef FANMILL_FLEET_RECORD_DOOR_RECORD_H_
#define FANMILL_FLEET_RECORD_DOOR_RECORD_H_

#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "absl/status/status.h"
#include "fleet/record/cluster_record.h"
#include "lib/net/address.h"

namespace fanmill::fleet {

// Reads NAME:PORT or [IPV6]:PORT. The host stays a name, because only other machines may know it.
std::optional<Address> ParseDoor(const std::string& text);
// Returns 0 if the text names no door.
inline uint16_t DoorPort(const std::string& text) {
  return ParseDoor(text).value_or(Address()).port;
}

// Returns "" if the cluster has no door. Unlike DoorIn, it also returns a damaged text, so that
// hosts and jobs never get the cluster's key in place of a ticket.
std::string RecordedDoor(const std::string& state);
// An empty text removes the door, and revokes the fleet's tickets.
absl::Status RecordDoor(const ClusterRecord& record, const std::string& door);

// Returns the names of all tickets that are not revoked.
std::set<std::string> ValidTickets(const std::string& state);
absl::Status RevokeTickets(const ClusterRecord& record, const std::set<std::string>& names);

// Returns true if the name has the form that RenewFleetTicket uses.
bool IsFleetTicket(const std::string& name);
inline std::string FleetTicketFile(const std::string& state) { return state + "/fleet.ticket"; }
// Returns the name of the ticket in that file, or "" if it is missing or revoked.
std::string FleetTicket(const std::string& state);
// Returns the earlier tickets of the fleet that are still valid.
std::set<std::string> RetiredTickets(const std::string& state);

// Writes that file for the recorded door, if there is one. An earlier ticket stays valid.
enum class Renewal { kIfInvalid, kAlways };
absl::Status RenewFleetTicket(const ClusterRecord& record, Renewal renewal = Renewal::kIfInvalid);

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_RECORD_DOOR_RECORD_H_
