// The system calls of the gate and the dialer. No descriptor that they return blocks.
#ifndef FANMILL_LIB_NET_TCP_H_
#define FANMILL_LIB_NET_TCP_H_

#include <sys/socket.h>

#include <string>

#include "absl/status/statusor.h"
#include "lib/net/address.h"
#include "lib/os/file.h"

namespace fanmill {

// Sets the TCP options of Fanmill's other sockets. Accepted connections inherit them.
void SetTcpOptions(int fd);

// Listens with these options. Replaces a port 0 by the real one. Errors name the option.
absl::StatusOr<FileDescriptor> ListenTcp(Address& address, const std::string& option);

// Accepts a connection, and writes the peer's address to `host`. Returns -1 with errno set if there
// is none.
FileDescriptor AcceptTcp(int listener, std::string& host);

// Connects to the abstract Unix socket "@NAME". Returns -1 with errno set if that fails.
FileDescriptor ConnectAbstract(const std::string& name);
// Likewise, but listens there.
FileDescriptor ListenAbstract(const std::string& name);
// Returns the process at the other end of a Unix socket. All fields are -1 if there is none.
ucred PeerOfSocket(int fd);
// Returns 0 if the descriptor is not an open socket.
ino_t SocketInode(int fd);

}  // namespace fanmill

#endif  // FANMILL_LIB_NET_TCP_H_
