#include "relay/gate/tcp.h"

#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <cerrno>
#include <cstddef>
#include <memory>
#include <string_view>

#include "lib/net/sockets.h"

namespace fanmill::relay {
namespace {

constexpr int kSocketFlags = SOCK_NONBLOCK | SOCK_CLOEXEC;

// Accepted connections inherit these options.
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

Address AddressOf(const sockaddr* address, socklen_t size) {
  char host[NI_MAXHOST] = "unknown";
  char port[NI_MAXSERV] = "0";
  getnameinfo(address, size, host, sizeof host, port, sizeof port, NI_NUMERICHOST | NI_NUMERICSERV);
  constexpr std::string_view kMapped = "::ffff:";
  const size_t skip = std::string_view(host).starts_with(kMapped) ? kMapped.size() : 0;
  return {host + skip, static_cast<uint16_t>(std::stoi(port)), ""};
}

}  // namespace

absl::StatusOr<FileDescriptor> ListenTcp(Address& address) {
  addrinfo hints = {};
  hints.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV;
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (getaddrinfo(address.host.c_str(), std::to_string(address.port).c_str(), &hints, &found) !=
      0) {
    return CouldNotListen(address, EADDRNOTAVAIL);
  }
  const std::unique_ptr<addrinfo, decltype(&freeaddrinfo)> owner(found, freeaddrinfo);
  FileDescriptor fd(socket(found->ai_family, SOCK_STREAM | kSocketFlags, 0));
  if (fd.get() < 0) return CouldNotListen(address, errno);
  SetTcpOptions(fd.get());
  if (bind(fd.get(), found->ai_addr, found->ai_addrlen) != 0 || listen(fd.get(), SOMAXCONN) != 0 ||
      getsockname(fd.get(), found->ai_addr, &found->ai_addrlen) != 0) {
    return CouldNotListen(address, errno);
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

FileDescriptor ConnectAbstract(const std::string& name) {
  sockaddr_un address = {};
  address.sun_family = AF_UNIX;
  const socklen_t size =
      offsetof(sockaddr_un, sun_path) + name.copy(address.sun_path, sizeof address.sun_path);
  address.sun_path[0] = '\0';
  FileDescriptor fd(socket(AF_UNIX, SOCK_STREAM | kSocketFlags, 0));
  if (fd.get() < 0 || connect(fd.get(), reinterpret_cast<sockaddr*>(&address), size) == 0)
    return fd;
  return FileDescriptor();
}

}  // namespace fanmill::relay
