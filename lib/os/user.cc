#include "lib/os/user.h"

#include <pwd.h>
#include <unistd.h>

#include <cstdlib>
#include <vector>

namespace fanmill {

std::string UserName(uid_t user) {
  const passwd* const entry = getpwuid(user);
  return entry == nullptr ? "user " + std::to_string(user) : entry->pw_name;
}

// It uses getpwuid_r, because programs call the library from several threads.
std::string LoginName() {
  constexpr size_t kUserEntryBytesMax = 16 << 10;
  std::vector<char> buffer(kUserEntryBytesMax);
  passwd entry{};
  passwd* found = nullptr;
  getpwuid_r(geteuid(), &entry, buffer.data(), buffer.size(), &found);
  const char* const name = found != nullptr ? found->pw_name : std::getenv("USER");
  return name != nullptr && name[0] != '\0' ? name : std::to_string(geteuid());
}

std::string HomeInDatabase() {
  const passwd* const entry = getpwuid(geteuid());
  return entry == nullptr || entry->pw_dir == nullptr ? "" : entry->pw_dir;
}

std::string DefaultState() {
  if (const char* state = std::getenv("XDG_STATE_HOME"); state != nullptr && state[0] == '/') {
    return std::string(state) + "/fanmill";
  }
  const char* home = std::getenv("HOME");
  return home == nullptr ? "" : std::string(home) + "/.local/state/fanmill";
}

}  // namespace fanmill
