// The system calls of the gate. No descriptor that they return blocks.
#ifndef FANMILL_RELAY_GATE_TCP_H_
#define FANMILL_RELAY_GATE_TCP_H_

#include <string>

#include "absl/status/statusor.h"
#include "lib/net/address.h"
#include "lib/os/file.h"

namespace fanmill::relay {

// Listens with the TCP options of Fanmill's other sockets. Replaces a port 0 by the real one.
absl::StatusOr<FileDescriptor> ListenTcp(Address& address);

// Accepts a connection, and writes the peer's address to `host`. Returns -1 with errno set if there
// is none.
FileDescriptor AcceptTcp(int listener, std::string& host);

// Connects to the abstract Unix socket "@NAME". Returns -1 with errno set if that fails.
FileDescriptor ConnectAbstract(const std::string& name);

}  // namespace fanmill::relay

#endif  // FANMILL_RELAY_GATE_TCP_H_
