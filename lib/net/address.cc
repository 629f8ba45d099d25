#include "lib/net/address.h"

#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <memory>
#include <optional>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "lib/core/printable.h"
#include "lib/os/file.h"
#include "lib/os/name_service.h"
#include "lib/os/process.h"

namespace fanmill {
namespace {

constexpr size_t kShownBytesMax = 200;
constexpr size_t kIpcPathBytesMax = sizeof(sockaddr_un::sun_path) - 1;

absl::Status InvalidAddress(std::string_view text, std::string_view why) {
  return absl::InvalidArgumentError(
      absl::StrCat("invalid address \"", Printable(text, kShownBytesMax), "\": ", std::string(why),
                   " (expected HOST:PORT, [IPV6]:PORT or ipc:///PATH)"));
}

bool ConsumePrefix(std::string_view& text, std::string_view prefix) {
  if (!text.starts_with(prefix)) return false;
  text.remove_prefix(prefix.size());
  return true;
}

std::string Numeric(const sockaddr* address, socklen_t size) {
  char host[NI_MAXHOST];
  if (getnameinfo(address, size, host, sizeof host, nullptr, 0, NI_NUMERICHOST) != 0) return "";
  return host;
}

// Returns the numeric forms of `host`, or else sets the resolver's error.
std::vector<std::string> Resolve(const std::string& host, int flags, int* error) {
  addrinfo hints = {};
  hints.ai_family = AF_UNSPEC;
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = flags;
  addrinfo* list = nullptr;
  *error = getaddrinfo(host.c_str(), nullptr, &hints, &list);
  if (*error != 0) return {};
  const std::unique_ptr<addrinfo, decltype(&freeaddrinfo)> owner(list, freeaddrinfo);
  std::vector<std::string> hosts;
  for (const addrinfo* each = list; each != nullptr; each = each->ai_next) {
    hosts.push_back(Numeric(each->ai_addr, each->ai_addrlen));
  }
  return hosts;
}

// Each address has a line such as "10.0.0.1   STREAM head.local", and two for other sockets.
std::vector<std::string> ResolveByGetent(const std::string& host) {
  std::vector<std::string> hosts;
  const std::vector<std::string> lines = absl::StrSplit(AskNameService("ahosts", host), '\n');
  for (const std::string& line : lines) {
    if (line.find(" STREAM") == std::string::npos) continue;
    int error = 0;
    const auto numeric = Resolve(line.substr(0, line.find(' ')), AI_NUMERICHOST, &error);
    hosts.insert(hosts.end(), numeric.begin(), numeric.end());
  }
  return hosts;
}

std::vector<std::string> BestFirst(std::vector<std::string> hosts) {
  if (hosts.size() == 1) return hosts;
  // Daemons listen on 127.0.0.1 by default, and "localhost" is often ::1 first.
  std::ranges::stable_partition(
      hosts, [](const std::string& each) { return each.find(':') == std::string::npos; });
  std::ranges::stable_partition(hosts, [](const std::string& each) {
    return OwnHostTowards({each, 1, ""}).ok();
  });
  return hosts;
}

absl::StatusOr<std::vector<std::string>> ResolveHosts(std::string_view host) {
  int error = 0;
  std::vector<std::string> hosts = Resolve(std::string(host), 0, &error);
  const std::string why = error == EAI_SYSTEM ? ErrorText(errno) : gai_strerror(error);
  if (hosts.empty()) hosts = ResolveByGetent(std::string(host));
  if (!hosts.empty()) return BestFirst(std::move(hosts));
  return absl::UnavailableError(absl::StrCat("could not resolve the host \"",
                                             Printable(host, kShownBytesMax), "\": ", why,
                                             "; check the spelling, or use its IP address"));
}

std::optional<uint16_t> ParsePort(std::string_view text) {
  uint16_t port = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), port);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return port;
}

struct HostAndPort {
  std::string_view host;
  std::optional<uint16_t> port;  // absent: none was written
};

absl::StatusOr<HostAndPort> Split(std::string_view text) {
  HostAndPort parts;
  std::string_view rest;
  if (ConsumePrefix(text, "[")) {
    const size_t end = text.find(']');
    if (end == std::string_view::npos) return absl::InvalidArgumentError("missing ]");
    parts.host = text.substr(0, end);
    rest = text.substr(end + 1);
  } else {
    const size_t colon = text.find(':');
    if (colon != text.rfind(':')) {
      int error = 0;
      if (!Resolve(std::string(text), AI_NUMERICHOST, &error).empty()) return HostAndPort{text, {}};
      return absl::InvalidArgumentError("an IPv6 address with a port needs brackets");
    }
    parts.host = text.substr(0, colon);
    rest = colon == std::string_view::npos ? "" : text.substr(colon);
  }
  if (parts.host.empty()) return absl::InvalidArgumentError("missing host");
  if (rest.empty()) return parts;
  if (rest[0] == ':') parts.port = ParsePort(rest.substr(1));
  if (!parts.port.has_value()) {
    return absl::InvalidArgumentError("the port must be a number from 0 to 65535");
  }
  return parts;
}

absl::StatusOr<Address> ParsePath(std::string_view text, std::string_view path) {
  if (!path.starts_with("/")) return InvalidAddress(text, "the path must begin with /");
  if (path.size() > kIpcPathBytesMax) {
    return InvalidAddress(text,
                          absl::StrCat("the path is longer than ", kIpcPathBytesMax, " bytes"));
  }
  if (path.find('\0') != std::string_view::npos) {
    return InvalidAddress(text, "the path contains a zero byte");
  }
  if (!IsUtf8(path)) return InvalidAddress(text, "the path is not UTF-8 text");
  Address address;
  address.path = std::string(path);
  return address;
}

}  // namespace

std::string Address::Endpoint() const {
  if (!path.empty()) return "ipc://" + path;
  return "tcp://" + ForPeople();
}

std::string Address::ForPeople() const {
  if (!path.empty()) return Endpoint();
  const bool v6 = host.find(':') != std::string::npos;
  return v6 ? absl::StrCat("[", host, "]:", port) : absl::StrCat(host, ":", port);
}

absl::StatusOr<std::string> ResolveHost(std::string_view host) {
  const absl::StatusOr<std::vector<std::string>> hosts = ResolveHosts(host);
  if (!hosts.ok()) return hosts.status();
  return hosts->front();
}

// Connecting a UDP socket only looks up the route and sets the socket's own address (udp(7)).
absl::StatusOr<std::string> OwnHostTowards(const Address& to) {
  addrinfo hints = {};
  hints.ai_socktype = SOCK_DGRAM;
  hints.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV;
  addrinfo* list = nullptr;
  if (getaddrinfo(to.host.c_str(), std::to_string(to.port).c_str(), &hints, &list) != 0) {
    return InvalidAddress(to.ForPeople(), "the host must be a numeric address");
  }
  const std::unique_ptr<addrinfo, decltype(&freeaddrinfo)> owner(list, freeaddrinfo);
  const FileDescriptor socket_fd(socket(list->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  sockaddr_storage own = {};
  socklen_t size = sizeof own;
  auto* const own_address = reinterpret_cast<sockaddr*>(&own);
  if (connect(socket_fd.get(), list->ai_addr, list->ai_addrlen) != 0 ||
      getsockname(socket_fd.get(), own_address, &size) != 0) {
    return absl::UnavailableError(ErrorText(errno));
  }
  return Numeric(own_address, size);
}

absl::StatusOr<Address> ParseAddress(std::string_view text, uint16_t default_port) {
  std::string_view rest = text;
  if (ConsumePrefix(rest, "ipc://")) return ParsePath(text, rest);
  const absl::StatusOr<std::vector<Address>> all = ResolveAll(text, default_port);
  if (!all.ok()) return all.status();
  return all->front();
}

absl::StatusOr<std::vector<Address>> ResolveAll(std::string_view text, uint16_t default_port) {
  std::string_view rest = text;
  ConsumePrefix(rest, "tcp://");  // as it stands in logs
  if (rest.find("://") != std::string_view::npos) return InvalidAddress(text, "unknown transport");
  if (rest.find('\0') != std::string_view::npos) {
    return InvalidAddress(text, "it contains a zero byte");
  }
  absl::StatusOr<HostAndPort> parts = Split(rest);
  if (!parts.ok()) return InvalidAddress(text, std::string(parts.status().message()));
  const absl::StatusOr<std::vector<std::string>> hosts = ResolveHosts(parts->host);
  if (!hosts.ok()) return hosts.status();
  std::vector<Address> all;
  for (const std::string& host : *hosts)
    all.push_back({host, parts->port.value_or(default_port), ""});
  return all;
}

absl::StatusOr<uint16_t> PortOfDoor(std::string_view text) {
  constexpr size_t kHostBytesMax = 255;
  const HostAndPort parts = Split(text).value_or(HostAndPort());
  const bool is_host =
      parts.host.size() <= kHostBytesMax && std::ranges::all_of(parts.host, [](char c) {
        return absl::ascii_isalnum(c) ||
               std::string_view(".-_:%").find(c) != std::string_view::npos;
      });
  if (const uint16_t port = parts.port.value_or(0); is_host && port != 0) return port;
  return absl::InvalidArgumentError(
      absl::StrCat("invalid address '", Printable(text, kShownBytesMax),
                   "' (expected HOST:PORT or [IPV6]:PORT, with a port from 1 to 65535)"));
}

absl::StatusOr<std::string> ResolveEndpoint(std::string_view text, uint16_t default_port) {
  absl::StatusOr<Address> address = ParseAddress(text, default_port);
  if (!address.ok()) return address.status();
  return address->Endpoint();
}

absl::StatusOr<Address> ParseEndpoint(std::string_view endpoint) {
  std::string_view rest = endpoint;
  if (ConsumePrefix(rest, "ipc://")) return ParsePath(endpoint, rest);
  if (!ConsumePrefix(rest, "tcp://") || rest.find('\0') != std::string_view::npos) {
    return InvalidAddress(endpoint, "not an endpoint");
  }
  absl::StatusOr<HostAndPort> parts = Split(rest);
  if (!parts.ok()) return InvalidAddress(endpoint, std::string(parts.status().message()));
  if (!parts->port.has_value()) return InvalidAddress(endpoint, "missing port");
  int error = 0;
  const std::vector<std::string> hosts = Resolve(std::string(parts->host), AI_NUMERICHOST, &error);
  if (hosts.empty()) return InvalidAddress(endpoint, "the host must be a numeric address");
  return Address{hosts.front(), *parts->port, ""};
}

bool IsLocal(const Address& address) {
  if (!address.tcp()) return true;
  return address.host == "::1" || address.host.starts_with("127.") ||
         address.host.starts_with("::ffff:127.");
}

bool IsWildcard(const Address& address) {
  return address.host == "0.0.0.0" || address.host == "::";
}

}  // namespace fanmill
