#include "lib/daemon/listening.h"

#include <fmt/format.h>

#include "lib/daemon/flags.h"
#include "lib/net/free_ports.h"

namespace fanmill {

void AddAdvertiseFlags(CommandSpec& app, std::string& advertise, std::string& address_file) {
  app.AddOption("--advertise", advertise, "host that the other processes connect to")
      ->Check(NotEmpty)
      ->ValueName("HOST")
      ->Default("the host of --listen");
  app.AddOption("--address-file", address_file,
                "write the address to FILE once the process listens")
      ->Check(NotEmpty)
      ->ValueName("FILE");
}

absl::StatusOr<std::string> AdvertisedHost(const std::string& advertise, const Address& listen) {
  if (!advertise.empty()) return ResolveHost(advertise);
  if (!IsWildcard(listen)) return std::string();
  return absl::InvalidArgumentError(
      fmt::format("--listen {} covers every address of this machine: add --advertise HOST, the "
                  "one that the other processes connect to",
                  listen.ForPeople()));
}

Option* AddLanePortsFlag(CommandSpec& app, std::string& ports) {
  return app
      .AddOption("--lane-ports", ports, "ports for the connections to workers: a range, or any")
      ->Check(CheckPortRange)
      ->ValueName("FIRST-LAST")
      ->Group(kClusterOptions);
}

}  // namespace fanmill
