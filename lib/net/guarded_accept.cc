// Replaces the C library's accept4 in a program that listens, and thus also in its libzmq. That
// library has no limit on connections. After EMFILE, it aborts for a Unix socket
// (ipc_listener.cpp), and tries again without a pause for TCP.
#include <sys/socket.h>

#include "lib/net/file_room.h"

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): glibc's names are reserved
extern "C" int accept4(int listener, sockaddr* peer, socklen_t* size, int flags) {
  return fanmill::AcceptIfRoom(listener, peer, size, flags);
}
