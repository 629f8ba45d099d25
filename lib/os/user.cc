#include "lib/os/user.h"

#include <pwd.h>
#include <unistd.h>

#include <cstdlib>
#include <vector>

#include "absl/strings/str_split.h"
#include "lib/os/name_service.h"

namespace fanmill {
namespace {

struct UserEntry {
  std::string name;  // empty: there is no such user
  std::string home;
};

UserEntry UserByGetent(uid_t user) {
  const std::vector<std::string> fields =
      absl::StrSplit(AskNameService("passwd", std::to_string(user)), ':');
  return fields.size() < 7 ? UserEntry() : UserEntry{fields[0], fields[5]};
}

// It uses getpwuid_r, because programs call the library from several threads.
UserEntry FindUser(uid_t user) {
  constexpr size_t kUserEntryBytesMax = 16 << 10;
  std::vector<char> buffer(kUserEntryBytesMax);
  passwd entry{};
  passwd* found = nullptr;
  getpwuid_r(user, &entry, buffer.data(), buffer.size(), &found);
  if (found != nullptr) return {found->pw_name, found->pw_dir == nullptr ? "" : found->pw_dir};
  if (user != geteuid()) return UserByGetent(user);
  static const UserEntry own = UserByGetent(user);
  return own;
}

}  // namespace

std::string UserName(uid_t user) {
  const std::string name = FindUser(user).name;
  return name.empty() ? "user " + std::to_string(user) : name;
}

std::string LoginName() {
  if (std::string known = FindUser(geteuid()).name; !known.empty()) return known;
  const char* const name = std::getenv("USER");
  return name != nullptr && name[0] != '\0' ? name : std::to_string(geteuid());
}

std::string HomeInDatabase() { return FindUser(geteuid()).home; }

std::string DefaultState() {
  if (const char* state = std::getenv("XDG_STATE_HOME"); state != nullptr && state[0] == '/') {
    return std::string(state) + "/fanmill";
  }
  const char* home = std::getenv("HOME");
  return home == nullptr ? "" : std::string(home) + "/.local/state/fanmill";
}

}  // namespace fanmill
