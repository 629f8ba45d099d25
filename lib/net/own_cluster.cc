#include "lib/net/own_cluster.h"

#include <fmt/format.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <optional>
#include <system_error>

#include "lib/core/duration_text.h"
#include "lib/core/status_macros.h"
#include "lib/net/address.h"
#include "lib/net/keys.h"
#include "lib/net/knock.h"
#include "lib/net/listener.h"
#include "lib/net/restored.h"
#include "lib/os/clock.h"
#include "lib/os/own_directory.h"
#include "lib/os/process.h"
#include "lib/os/user.h"

namespace fanmill {
namespace {

constexpr Duration kSearchEvery = Millis(20);
constexpr Duration kSearchKnockPatience = Seconds(1);

// Returns "" for the cluster's own key.
absl::StatusOr<std::string> AddressInTicket(const std::string& key_file) {
  const absl::StatusOr<KeyPair> key = LoadKeyFile(key_file);
  if (!key.ok()) return key.status();
  return key->ticket.value_or(Ticket()).address;
}

// A ticket counts only while the user has no cluster of their own.
absl::StatusOr<OwnRecord> ReadOwnOrJoined(const std::string& state) {
  absl::StatusOr<OwnRecord> own = ReadOwnRecord(state);
  const std::string ticket = state + "/" + kTicketFile;
  std::error_code error;
  if (!own.ok() || !own->address.empty() || !std::filesystem::exists(ticket, error)) return own;
  RETURN_IF_ERROR(CheckOwnDirectory(state));
  ASSIGN_OR_RETURN(const std::string address, AddressInTicket(ticket));
  return OwnRecord{address, ticket};
}

// Whether both name the same address, such as localhost and 127.0.0.1:21000.
bool IsSame(const std::string& one, const std::string& other) {
  if (one == other || one.empty() || other.empty()) return one == other;
  const absl::StatusOr<std::string> first = ResolveEndpoint(one, kControlPort);
  const absl::StatusOr<std::string> second = ResolveEndpoint(other, kControlPort);
  return first.ok() && second.ok() && *first == *second;
}

// Chooses the key for an address that the record does not name, such as that of a relay.
absl::Status ChooseKeyAt(const Address& address, bool is_recorded, std::string& key_file) {
  const bool is_local = IsLocal(address);
  // First, because a controller writes its key before it listens.
  const std::optional<uid_t> owner = is_local ? ListenerOwner(address) : std::nullopt;
  const std::string own = ReadOwnRecord(OwnState()).value_or(OwnRecord()).key_file;
  if (owner.has_value() && *owner != geteuid()) {
    return absl::FailedPreconditionError(
        fmt::format("you have no cluster here, and the one at {} belongs to {}. To start your own: "
                    "fanmill up",
                    address.ForPeople(), UserName(*owner)));
  }
  if (is_recorded || (owner.has_value() && own.empty())) return absl::OkStatus();
  const Knock knock = is_local ? KnockAt(address, kSearchKnockPatience) : Knock();
  if (knock.detail != "NULL") key_file = own;
  // A listener that has come meanwhile needs the checks above. Some kernels show no owners.
  const bool is_absent = is_local && !owner.has_value() &&
                         (knock.answer == Knock::Answer::kClosed || ListenerOwner(address));
  return is_absent ? absl::UnavailableError(address.Endpoint()) : absl::OkStatus();
}

// Returns kUnavailable, with the endpoint as its message, if no controller listens yet.
absl::Status SearchOnce(std::string& controller, std::string& key_file, bool insecure_network) {
  // The caller reports an unusable key when it loads it.
  if (controller.empty() && !key_file.empty()) controller = AddressInTicket(key_file).value_or("");
  if (!controller.empty() && !key_file.empty()) return absl::OkStatus();
  absl::StatusOr<OwnRecord> own = ReadOwnOrJoined(OwnState());
  if (!own.ok()) {
    if (controller.empty()) return own.status();
    own = OwnRecord();
  }
  if (controller.empty()) controller = own->address.empty() ? kUsualController : own->address;
  const bool is_recorded = key_file.empty() && IsSame(controller, own->address);
  if (is_recorded) key_file = own->key_file;
  if (!key_file.empty() || insecure_network) return absl::OkStatus();
  const absl::StatusOr<Address> address = ParseAddress(controller, kControlPort);
  // The caller reports an invalid address too.
  return address.ok() ? ChooseKeyAt(*address, is_recorded, key_file) : absl::OkStatus();
}

}  // namespace

std::string UsualState() {
  std::string state = DefaultState();
  if (!state.empty()) return state;
  const std::string home = HomeInDatabase();
  return home.empty() ? "" : home + "/.local/state/fanmill";
}

std::string OwnState() {
  const char* const named = std::getenv("FANMILL_STATE");
  if (named != nullptr && named[0] != '\0') return named;
  std::string state = UsualState();
  // After the directory of `fanmill up`, those of the systemd units: the user's, then the system's.
  for (const std::string& each :
       {state, state + "/systemd", "/var/lib/fanmill/" + UserName(geteuid())}) {
    std::error_code error;
    if (std::filesystem::exists(each + "/" + kAddressFile, error) || IsRestored(each)) return each;
  }
  return state;
}

std::string DoorIn(const std::string& state) {
  std::string door;
  std::ifstream(state + "/" + kDoorFile) >> door;
  return PortOfDoor(door).ok() ? door : "";
}

// These files decide where commands go, so the directory must be the user's own.
absl::StatusOr<OwnRecord> ReadOwnRecord(const std::string& state) {
  OwnRecord record;
  if (state.empty()) return record;
  if (IsRestored(state)) return RestoredError(state);
  std::ifstream file(state + "/" + kAddressFile);
  std::getline(file, record.address);
  const std::string key = state + "/" + kClusterKeyFile;
  // A key that cannot be read is a key too.
  if (std::error_code error; std::filesystem::exists(std::filesystem::symlink_status(key, error)))
    record.key_file = key;
  if (!record.address.empty() || !record.key_file.empty())
    RETURN_IF_ERROR(CheckOwnDirectory(state));
  return record;
}

absl::Status FindCluster(std::string& controller, std::string& key_file,
                         const ClusterSearch& search) {
  const std::string named = controller;
  const std::string named_key = key_file;
  for (const Instant deadline = After(Now(), search.patience);; WaitFor(kSearchEvery)) {
    controller = named;
    key_file = named_key;
    absl::Status found = SearchOnce(controller, key_file, search.insecure_network);
    // Without an address, the search has failed for good.
    if (found.ok() || controller.empty()) return found;
    if (search.interrupted && search.interrupted()) return absl::CancelledError("interrupted");
    if (Now() < deadline) continue;
    if (!absl::IsUnavailable(found)) return found;
    if (search.patience == Duration{0}) return absl::OkStatus();
    return absl::UnavailableError(fmt::format(
        "no controller answered at {} within {}. Start a cluster with: fanmill up; or pass the "
        "address of your running one with --controller HOST[:PORT] or FANMILL_CONTROLLER. To find "
        "the cause: fanmill doctor",
        std::string(found.message()), FormatDuration(search.patience)));
  }
}

}  // namespace fanmill
