#include "lib/daemon/listening.h"

#include <fmt/format.h>

#include <cstdio>

#include "lib/daemon/flags.h"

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
      ->Check([](const std::string& text) {
        LaneOptions lanes;
        return ReadLanePorts(text, lanes);
      })
      ->ValueName("FIRST-LAST")
      ->Group(kClusterOptions);
}

std::string ReadLanePorts(const std::string& text, LaneOptions& lanes) {
  if (text == "any") {
    lanes.first_port = 0;
    return "";
  }
  unsigned first = 0;
  unsigned last = 0;
  int used = 0;
  if (std::sscanf(text.c_str(), "%5u-%5u%n", &first, &last, &used) != 2 ||
      static_cast<size_t>(used) != text.size() || first == 0 || first > last || last > 65535) {
    return "invalid port range '" + text + "' (expected FIRST-LAST or any)";
  }
  lanes.first_port = static_cast<uint16_t>(first);
  lanes.last_port = static_cast<uint16_t>(last);
  return "";
}

}  // namespace fanmill
