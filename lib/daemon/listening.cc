#include "lib/daemon/listening.h"

#include <fmt/format.h>

#include <cstdio>

#include "lib/daemon/flags.h"
#include "lib/daemon/option_text.h"

namespace fanmill {

void AddAdvertiseFlags(CLI::App& app, std::string& advertise, std::string& address_file) {
  app.add_option("--advertise", advertise, "host that the other processes connect to")
      ->check(NotEmpty)
      ->type_name("HOST")
      ->default_str("the host of --listen");
  app.add_option("--address-file", address_file,
                 "write the address to FILE once the process listens")
      ->check(NotEmpty)
      ->type_name("FILE");
}

absl::StatusOr<std::string> AdvertisedHost(const std::string& advertise, const Address& listen) {
  if (!advertise.empty()) return ResolveHost(advertise);
  if (!IsWildcard(listen)) return std::string();
  return absl::InvalidArgumentError(
      fmt::format("--listen {} covers every address of this machine: add --advertise HOST, the "
                  "one that the other processes connect to",
                  listen.ForPeople()));
}

CLI::Option* AddLanePortsFlag(CLI::App& app, std::string& ports) {
  return app
      .add_option("--lane-ports", ports, "ports for the connections to workers: a range, or any")
      ->check([](const std::string& text) {
        LaneOptions lanes;
        return ReadLanePorts(text, lanes);
      })
      ->type_name("FIRST-LAST")
      ->group(kClusterOptions);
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
