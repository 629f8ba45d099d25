#include "fleet/record/door_record.h"

#include <unistd.h>

#include <algorithm>
#include <string_view>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "fleet/record/record_file.h"
#include "lib/net/keys.h"
#include "lib/net/own_cluster.h"
#include "lib/net/people.h"
#include "lib/net/ticket.h"
#include "lib/os/process.h"

namespace fanmill::fleet {
namespace {

constexpr std::string_view kFleetTicketPrefix = "fleet-";
constexpr size_t kFleetTicketDigits = 8;

std::string DoorFileIn(const std::string& state) { return absl::StrCat(state, "/", kDoorFile); }

}  // namespace

std::optional<Address> ParseDoor(const std::string& text) {
  const absl::StatusOr<uint16_t> port = PortOfDoor(text);
  if (!port.ok() || text.starts_with('-')) return std::nullopt;
  Address door{text.substr(0, text.rfind(':')), *port, ""};
  if (door.host.starts_with('[')) door.host = door.host.substr(1, door.host.size() - 2);
  if (IsWildcard(door)) return std::nullopt;
  return door;
}

std::string RecordedDoor(const std::string& state) { return FirstRecordLine(DoorFileIn(state)); }

absl::Status RecordDoor(const ClusterRecord& record, const std::string& door) {
  const std::string& state = record.state();
  if (door == RecordedDoor(state)) return absl::OkStatus();
  if (!door.empty()) return ReplaceFile(DoorFileIn(state), door + "\n");
  unlink(FleetTicketFile(state).c_str());
  const absl::Status revoked = RevokeTickets(record, RetiredTickets(state));
  return revoked.ok() ? WriteRecordLines(DoorFileIn(state), {}) : revoked;
}

std::set<std::string> ValidTickets(const std::string& state) {
  std::set<std::string> names;
  const People people = ReadPeople(state).value_or(People());
  for (const Invitation& each : people.invitations) {
    if (!each.is_revoked) names.insert(each.bearer.name);
  }
  return names;
}

absl::Status RevokeTickets(const ClusterRecord& record, const std::set<std::string>& names) {
  absl::Status status;
  for (const std::string& name : names) status.Update(Revoke(record.state(), name));
  return status;
}

bool IsFleetTicket(const std::string& name) {
  return name.starts_with(kFleetTicketPrefix) &&
         name.size() == kFleetTicketPrefix.size() + kFleetTicketDigits &&
         std::ranges::all_of(name.substr(kFleetTicketPrefix.size()), absl::ascii_isxdigit);
}

std::string FleetTicket(const std::string& state) {
  const std::optional<Ticket> ticket =
      LoadKeyFile(FleetTicketFile(state)).value_or(KeyPair()).ticket;
  return ticket.has_value() && ValidTickets(state).contains(ticket->bearer.name)
             ? ticket->bearer.name
             : "";
}

std::set<std::string> RetiredTickets(const std::string& state) {
  std::set<std::string> names = ValidTickets(state);
  std::erase_if(names, [](const std::string& name) { return !IsFleetTicket(name); });
  names.erase(FleetTicket(state));
  return names;
}

absl::Status RenewFleetTicket(const ClusterRecord& record, Renewal renewal) {
  const std::string& state = record.state();
  const std::string door = RecordedDoor(state);
  if (door.empty()) return absl::OkStatus();
  const absl::StatusOr<KeyPair> cluster = LoadKeyFile(record.KeyFile());
  if (!cluster.ok()) return cluster.status();
  const std::string file = FleetTicketFile(state);
  Bearer bearer{FleetTicket(state), KeyRole::kWorker};
  const bool is_new = renewal == Renewal::kAlways || bearer.name.empty();
  if (is_new) {
    bearer.name = absl::StrCat(std::string(kFleetTicketPrefix),
                               absl::Hex(static_cast<uint32_t>(RandomId()), absl::kZeroPad8));
  }
  absl::StatusOr<KeyPair> key = is_new ? Invite(state, bearer) : LoadKeyFile(file);
  if (!key.ok()) return key.status();
  key->ticket = Ticket{
      .address = door, .has_door = true, .cluster_key = cluster->public_key, .bearer = bearer};
  const std::string text = TicketText(*key);
  return text == RecordText(file) ? absl::OkStatus() : ReplaceFile(file, text);
}

}  // namespace fanmill::fleet
