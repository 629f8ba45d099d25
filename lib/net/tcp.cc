#include "lib/net/tcp.h"

#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>

#include <cerrno>
#include <cstddef>
#include <memory>
#include <string_view>

#include "lib/net/sockets.h"

namespace fanmill {
namespace {

constexpr int kSocketFlags = SOCK_NONBLOCK | SOCK_CLOEXEC;

Address AddressOf(const sockaddr* address, socklen_t size) {
  char host[NI_MAXHOST] = "unknown";
  char port[NI_MAXSERV] = "0";
  getnameinfo(address, size, host, sizeof host, port, sizeof port, NI_NUMERICHOST | NI_NUMERICSERV);
  constexpr std::string_view kMapped = "::ffff:";
  const size_t skip = std::string_view(host).starts_with(kMapped) ? kMapped.size() : 0;
  return {host + skip, static_cast<uint16_t>(std::stoi(port)), ""};
}

// `attach` is bind or connect.
FileDescriptor OpenAbstract(const std::string& name,
                            int (*attach)(int, const sockaddr*, socklen_t)) {
  sockaddr_un address = {};
  address.sun_family = AF_UNIX;
  const socklen_t size =
      offsetof(sockaddr_un, sun_path) + name.copy(address.sun_path, sizeof address.sun_path);
  address.sun_path[0] = '\0';
  FileDescriptor fd(socket(AF_UNIX, SOCK_STREAM | kSocketFlags, 0));
  if (fd.get() < 0 || attach(fd.get(), reinterpret_cast<sockaddr*>(&address), size) == 0) return fd;
  return FileDescriptor();
}

}  // namespace

void SetTcpOptions(int fd) {
  const auto set = [fd](int level, int name, int value) {
    setsockopt(fd, level, name, &value, sizeof value);
  };
  set(SOL_SOCKET, SO_REUSEADDR, 1);
  set(SOL_SOCKET, SO_KEEPALIVE, 1);
  set(IPPROTO_IPV6, IPV6_V6ONLY, 0);  // fails for IPv4
  set(IPPROTO_TCP, TCP_NODELAY, 1);
  set(IPPROTO_TCP, TCP_KEEPIDLE, kKeepAliveIdleSeconds);
  set(IPPROTO_TCP, TCP_KEEPINTVL, kKeepAliveEverySeconds);
  set(IPPROTO_TCP, TCP_USER_TIMEOUT, kUnacknowledgedMsMax);
}

absl::StatusOr<FileDescriptor> ListenTcp(Address& address, const std::string& option) {
  addrinfo hints = {};
  hints.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV;
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (getaddrinfo(address.host.c_str(), std::to_string(address.port).c_str(), &hints, &found) !=
      0) {
    return CouldNotListen(address, EADDRNOTAVAIL, option);
  }
  const std::unique_ptr<addrinfo, decltype(&freeaddrinfo)> owner(found, freeaddrinfo);
  FileDescriptor fd(socket(found->ai_family, SOCK_STREAM | kSocketFlags, 0));
  if (fd.get() < 0) return CouldNotListen(address, errno, option);
  SetTcpOptions(fd.get());
  if (bind(fd.get(), found->ai_addr, found->ai_addrlen) != 0 || listen(fd.get(), SOMAXCONN) != 0 ||
      getsockname(fd.get(), found->ai_addr, &found->ai_addrlen) != 0) {
    return CouldNotListen(address, errno, option);
  }
  address.port = AddressOf(found->ai_addr, found->ai_addrlen).port;
  return fd;
}

FileDescriptor AcceptTcp(int listener, std::string& host) {
  sockaddr_storage storage = {};
  auto* const peer = reinterpret_cast<sockaddr*>(&storage);
  socklen_t size = sizeof storage;
  FileDescriptor fd(accept4(listener, peer, &size, kSocketFlags));
  if (fd.get() >= 0) host = AddressOf(peer, size).host;
  return fd;
}

FileDescriptor ConnectAbstract(const std::string& name) { return OpenAbstract(name, connect); }

FileDescriptor ListenAbstract(const std::string& name) {
  FileDescriptor fd = OpenAbstract(name, bind);
  if (fd.get() < 0 || listen(fd.get(), SOMAXCONN) == 0) return fd;
  return FileDescriptor();
}

ucred PeerOfSocket(int fd) {
  ucred peer = {-1, static_cast<uid_t>(-1), static_cast<gid_t>(-1)};
  socklen_t size = sizeof peer;
  getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size);
  return peer;
}

ino_t SocketInode(int fd) {
  struct stat status = {};
  return fstat(fd, &status) == 0 && S_ISSOCK(status.st_mode) ? status.st_ino : 0;
}

}  // namespace fanmill
