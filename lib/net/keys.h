// Keys are CURVE key pairs. The servers have the cluster's key, which gives full control. Clients
// and workers have either that key, or a key of their own in a ticket.
#ifndef FANMILL_LIB_NET_KEYS_H_
#define FANMILL_LIB_NET_KEYS_H_

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "lib/core/bearer.h"

namespace fanmill {

// In Z85, kKeyChars each.
inline constexpr size_t kKeyChars = 40;

struct Ticket {
  std::string address;  // HOST:PORT of the door, or else of the controller
  bool has_door = false;
  std::string cluster_key;  // its public half
  Bearer bearer;
};

struct KeyPair {
  std::string public_key;
  std::string secret_key;
  std::optional<Ticket> ticket = std::nullopt;

  const std::string& server_key() const { return ticket ? ticket->cluster_key : public_key; }
  // Returns the address of the door, or "" if connections are direct.
  std::string door() const { return ticket && ticket->has_door ? ticket->address : ""; }
  bool Is(KeyRole role) const { return ticket && ticket->bearer.role == role; }
};

KeyPair RandomKeyPair();

// Makes the key file, 0600, in one step. Never overwrites.
absl::Status MakeKeyFile(const std::string& path);

// Refuses symbolic links, files of other users, files that others can read, and what is no key.
absl::StatusOr<KeyPair> LoadKeyFile(const std::string& path);
// Likewise, but `controller` replaces the address of a ticket.
absl::StatusOr<KeyPair> LoadKeyFor(const std::string& controller, const std::string& path);

// Returns the name of the ticket, or else the login name. `key` may be null. R229
std::string UserOf(const KeyPair* key);

}  // namespace fanmill

#endif  // FANMILL_LIB_NET_KEYS_H_
