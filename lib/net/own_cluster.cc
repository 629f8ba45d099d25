#include "lib/net/own_cluster.h"

#include <fmt/format.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <optional>
#include <system_error>

#include "lib/net/address.h"
#include "lib/net/keys.h"
#include "lib/net/listener.h"
#include "lib/net/restored.h"
#include "lib/os/own_directory.h"
#include "lib/os/user.h"

namespace fanmill {
namespace {

// The record of `fanmill up` or `fanmill join` in the state directory. Empty if there is none.
struct Recorded {
  std::string address;
  std::string key_file;
};

// Returns "" for the cluster's own key.
absl::StatusOr<std::string> AddressInTicket(const std::string& key_file) {
  const absl::StatusOr<KeyPair> key = LoadKeyFile(key_file);
  if (!key.ok()) return key.status();
  return key->ticket.value_or(Ticket()).address;
}

absl::StatusOr<Recorded> ReadJoined(const std::string& state) {
  const std::string ticket = state + "/" + kTicketFile;
  std::error_code error;
  if (!std::filesystem::exists(ticket, error)) return Recorded();
  if (absl::Status own = CheckOwnDirectory(state); !own.ok()) return own;
  const absl::StatusOr<std::string> address = AddressInTicket(ticket);
  if (!address.ok()) return address.status();
  return Recorded{*address, ticket};
}

// These files decide where commands go, so the directory must be the user's own.
absl::StatusOr<Recorded> ReadRecord() {
  const std::string state = OwnState();
  Recorded recorded;
  std::error_code error;
  if (state.empty()) return recorded;
  if (IsRestored(state)) return RestoredError(state);
  if (!std::filesystem::exists(state + "/" + kAddressFile, error)) return ReadJoined(state);
  if (absl::Status own = CheckOwnDirectory(state); !own.ok()) return own;
  std::ifstream file(state + "/" + kAddressFile);
  std::getline(file, recorded.address);
  const std::string key = state + "/" + kClusterKeyFile;
  // A key that cannot be read is a key too.
  const auto type = std::filesystem::symlink_status(key, error).type();
  if (type != std::filesystem::file_type::not_found) recorded.key_file = key;
  return recorded;
}

// Whether both name the same address, such as localhost and 127.0.0.1:21000.
bool IsSame(const std::string& one, const std::string& other) {
  if (one == other || one.empty() || other.empty()) return one == other;
  const absl::StatusOr<std::string> first = ResolveEndpoint(one, kControlPort);
  const absl::StatusOr<std::string> second = ResolveEndpoint(other, kControlPort);
  return first.ok() && second.ok() && *first == *second;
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

absl::Status CheckControllersOwner(const std::string& controller) {
  const absl::StatusOr<Address> address = ParseAddress(controller, kControlPort);
  if (!address.ok()) return address.status();
  if (!IsLocal(*address)) return absl::OkStatus();
  const std::optional<uid_t> owner = ListenerOwner(*address);
  if (!owner.has_value() || *owner == geteuid()) return absl::OkStatus();
  return absl::FailedPreconditionError(
      fmt::format("you have no cluster here, and the one at {} belongs to {}. To start your own: "
                  "fanmill up. To use that one: --controller {}",
                  address->ForPeople(), UserName(*owner), address->ForPeople()));
}

absl::Status FindCluster(std::string& controller, std::string& key_file) {
  const bool is_named = !controller.empty() || !key_file.empty();
  // The caller reports an unusable key when it loads it.
  if (controller.empty() && !key_file.empty()) controller = AddressInTicket(key_file).value_or("");
  if (!controller.empty() && !key_file.empty()) return absl::OkStatus();
  absl::StatusOr<Recorded> own = ReadRecord();
  if (!own.ok()) {
    if (controller.empty()) return own.status();
    own = Recorded();
  }
  if (controller.empty()) controller = own->address.empty() ? kUsualController : own->address;
  if (key_file.empty() && !own->key_file.empty() && IsSame(controller, own->address)) {
    key_file = own->key_file;
  }
  return is_named || !key_file.empty() ? absl::OkStatus() : CheckControllersOwner(controller);
}

}  // namespace fanmill
