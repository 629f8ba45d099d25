// Finds out why a connection does not work. ZeroMQ itself reports no reason: it keeps trying.
#ifndef FANMILL_LIB_NET_KNOCK_H_
#define FANMILL_LIB_NET_KNOCK_H_

#include <string>

#include "absl/status/statusor.h"
#include "lib/core/instant.h"
#include "lib/net/address.h"
#include "lib/net/keys.h"
#include "lib/os/file.h"

namespace fanmill {

// Opens a connection without ZeroMQ. The error is kNotFound if the host answers that nothing
// listens there, and otherwise kUnavailable; its message is the kernel's reason.
absl::StatusOr<FileDescriptor> ConnectPlain(const Address& address, Duration patience);

struct Knock {
  enum class Answer {
    kClosed,       // nothing listens there, or a firewall rejects the connection
    kUnreachable,  // no route, or a firewall drops the packets
    kMute,         // a program accepts the connection and sends nothing
    kForeign,      // a program sends something other than ZMTP 3
    kFull,         // a server, a relay or a door has no room for another connection (R280)
    kZeromq,
  };
  Answer answer;
  // The kernel's reason, the first bytes of a foreign program, or the mechanism of ZeroMQ: "NULL",
  // "PLAIN" or "CURVE".
  std::string detail = {};
};

// Connects, reads the greeting of ZMTP 3 (RFC 23), and leaves before the handshake.
Knock KnockAt(const Address& address, Duration patience);
// Likewise for a port of the cluster behind the door at this address.
Knock KnockThrough(const Address& door, uint16_t port, Duration patience);
// Likewise for the controller that the ticket leads to.
Knock KnockWith(const Ticket& ticket, Duration patience);
// Returns true if a controller replies behind a door at this address.
bool IsDoor(const Address& address, Duration patience);

// Returns true if a ROUTER at that address completes the handshake in time. `key`: null for none.
// Here and in TryTicket, the patience grows with the distance.
bool IsAdmitted(const Address& address, const KeyPair* key, Duration patience);

// Tries the key at the address of its ticket. Returns kUnauthenticated if the cluster refuses it,
// kFailedPrecondition if another cluster replies, and otherwise kUnavailable.
absl::Status TryTicket(const KeyPair& key, Duration patience);

std::string LibzmqVersion();

}  // namespace fanmill

#endif  // FANMILL_LIB_NET_KNOCK_H_
