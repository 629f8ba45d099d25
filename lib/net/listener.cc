#include "lib/net/listener.h"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include <cstdint>
#include <cstring>
#include <fstream>
#include <sstream>
#include <string>

#include "lib/net/knock.h"

namespace fanmill {
namespace {

constexpr char kListening[] = "0A";  // TCP_LISTEN, as proc(5) writes the state

// As the kernel's tables write an address: 32 bits at a time in the byte order of the machine, and
// the port as people count.
std::string InTable(const void* address, size_t bytes, uint16_t port) {
  std::string text;
  for (size_t at = 0; at < bytes; at += sizeof(uint32_t)) {
    uint32_t word = 0;
    std::memcpy(&word, static_cast<const char*>(address) + at, sizeof word);
    text += fmt::format("{:08X}", word);
  }
  return text + fmt::format(":{:04X}", port);
}

std::optional<uid_t> OwnerIn(const char* table, const std::string& address) {
  std::ifstream lines(table);
  for (std::string line; std::getline(lines, line);) {
    std::istringstream fields(line);
    std::string number, local, remote, state, queues, timer, retransmits;
    uid_t user = 0;
    fields >> number >> local >> remote >> state >> queues >> timer >> retransmits >> user;
    if (fields && state == kListening && local == address) return user;
  }
  return std::nullopt;
}

// Finds a socket at exactly this address. ZeroMQ's sockets are in the IPv6 table, also for IPv4.
std::optional<uid_t> OwnerAt(const std::string& host, uint16_t port) {
  in_addr v4 = {};
  in6_addr v6 = {};
  const bool is_v4 = inet_pton(AF_INET, host.c_str(), &v4) == 1;
  if (inet_pton(AF_INET6, (is_v4 ? "::ffff:" + host : host).c_str(), &v6) != 1) return std::nullopt;
  const std::optional<uid_t> owner = OwnerIn("/proc/net/tcp6", InTable(&v6, sizeof v6, port));
  if (owner.has_value() || !is_v4) return owner;
  return OwnerIn("/proc/net/tcp", InTable(&v4, sizeof v4, port));
}

}  // namespace

bool SomebodyListens(const Address& address) {
  const absl::StatusOr<FileDescriptor> connection = ConnectPlain(address, Seconds(3));
  return connection.ok();
}

std::optional<uid_t> ListenerOwner(const Address& address) {
  if (struct stat file = {}; !address.tcp())
    return stat(address.path.c_str(), &file) == 0 ? std::optional(file.st_uid) : std::nullopt;
  std::optional<uid_t> owner = OwnerAt(address.host, address.port);
  if (!owner.has_value() && address.host.find(':') == std::string::npos) {
    owner = OwnerAt("0.0.0.0", address.port);
  }
  return owner.has_value() ? owner : OwnerAt("::", address.port);
}

}  // namespace fanmill
