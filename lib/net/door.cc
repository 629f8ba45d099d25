#include "lib/net/door.h"

#include <sys/stat.h>

#include "absl/strings/str_cat.h"

namespace fanmill {
namespace {

constexpr std::string_view kDoorMarkAndVersion = "FANMILL\1";

}  // namespace

std::string DoorCall(uint16_t port) {
  return std::string(kDoorMarkAndVersion) + static_cast<char>(port >> 8) + static_cast<char>(port);
}

std::optional<uint16_t> ParseDoorCall(std::string_view bytes) {
  if (bytes.size() != kDoorCallBytes || !bytes.starts_with(kDoorMarkAndVersion))
    return std::nullopt;
  bytes.remove_prefix(kDoorMarkAndVersion.size());
  return static_cast<uint8_t>(bytes[0]) << 8 | static_cast<uint8_t>(bytes[1]);
}

// A directory may have several paths, and they may be too long for the name of a socket.
std::string TwinOfPort(const std::string& state, uint16_t port) {
  struct stat folder = {};
  stat(state.c_str(), &folder);
  return absl::StrCat("@fanmill-port-", folder.st_dev, "-", folder.st_ino, "-", port);
}

}  // namespace fanmill
