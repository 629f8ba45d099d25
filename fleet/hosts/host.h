// Host: another machine that runs a worker, with all that is needed to start that worker again.
#ifndef FANMILL_FLEET_HOSTS_HOST_H_
#define FANMILL_FLEET_HOSTS_HOST_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "fleet/record/worker_settings.h"

namespace fanmill::fleet {

inline constexpr size_t kHostSettingBytesMax = 16 << 10;
inline constexpr uint16_t kPortsOfTunnel = 16;
// The record lists the relay on the gateway gw1 as the host "relay/gw1".
inline constexpr char kRelayPrefix[] = "relay/";

// How the worker on a host reaches the cluster.
struct Route {
  enum Kind {
    kAny,     // at the cluster's address, or else at the one that the host sees
    kDirect,  // only at the cluster's address
    kTunnel,
    kGateway,
  };
  Kind kind = kAny;
  uint16_t port = 0;         // the first one of a tunnel; 0: Fanmill chooses
  std::string gateway = {};  // the destination for ssh

  bool operator==(const Route&) const = default;
};

// A setting with its default value counts as not given.
struct Host {
  std::string name;    // the destination for ssh: "node1", "alice@node1"
  uint32_t slots = 0;  // 0: the default of the cluster
  WorkerSettings worker = {};
  std::string dir = {};  // for Fanmill's files on the host; empty: ~/.cache
  Route route = {};

  // "node1 slots=8 setup='module load x'", as ParseHost reads it.
  std::string Line() const;
  std::string Destination() const;  // for ssh
  std::string FileName() const;
  // Returns this host with the settings of `other` in the place of those that are not given.
  Host WithDefaults(const Host& other) const;
  // Returns whether a worker that was started for `other` has the settings of this host.
  bool HasSameWorker(const Host& other) const;
};

// Returns the relay on the gateway of `host`.
Host RelayOf(const Host& host);

// Reads "node1 slots=8  # a comment". Returns nothing for a line without a host. An error is a
// sentence for the user. A value in '' is literal; in "", a backslash escapes the next character,
// and \n is a line break.
absl::StatusOr<std::optional<Host>> ParseHost(std::string_view line);

// Returns the first word of such a line, and the rest.
std::pair<std::string, std::string> SplitHostLine(std::string_view line);

absl::Status CheckHostName(const std::string& name);
absl::Status CheckGateway(const std::string& name);
// Returns why a line cannot hold this value of a setting, or nothing.
std::string CheckHostSetting(const std::string& value);

// Returns null if no host has this name.
const Host* FindHost(const std::vector<Host>& hosts, const std::string& name);

// Refuses a host that is listed already.
absl::Status AppendHost(Host host, std::vector<Host>& hosts);

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_HOSTS_HOST_H_
