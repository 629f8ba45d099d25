#include "lib/client/names.h"

#include <algorithm>
#include <filesystem>
#include <functional>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "lib/client/named_variables.h"
#include "lib/files/paths.h"
#include "lib/software/members.h"
#include "lib/transfer/directory.h"

namespace fanmill::client {
namespace {

constexpr std::string_view kSystemFolders[] = {
    "/bin",     "/boot",      "/dev",         "/etc",      "/lib",      "/lib64",
    "/proc",    "/sbin",      "/snap",        "/sys",      "/usr/bin",  "/usr/include",
    "/usr/lib", "/usr/lib64", "/usr/libexec", "/usr/sbin", "/usr/share"};

}  // namespace

void Names::Add(const std::string& name, const NamedPath& named) {
  for (int number = 1;; ++number) {
    const auto [known, is_new] =
        paths.try_emplace(number == 1 ? name : absl::StrCat(name, " (", number, ")"), named);
    if (!is_new && known->second.path != named.path) continue;
    known->second.kind = std::max(known->second.kind, named.kind);
    return;
  }
}

void Names::Add(const Names& other) {
  for (const auto& [name, named] : other.paths) Add(name, named);
  variables.insert(other.variables.begin(), other.variables.end());
  programs.insert(other.programs.begin(), other.programs.end());
  has_python |= other.has_python;
  has_r |= other.has_r;
  has_compiled_program |= other.has_compiled_program;
}

std::string ShortestPath(const std::string& folder, const std::string& absolute) {
  std::string path = std::filesystem::path(absolute).lexically_normal();
  if (path.size() > folder.size() + 1 && IsWithin(path, folder)) path.erase(0, folder.size() + 1);
  return path;
}

bool IsSystemPath(const std::string& path) {
  return !IsWithin(path, "/dev/shm") &&
         std::ranges::any_of(kSystemFolders, std::bind_front(IsWithin, std::string_view(path)));
}

std::string EnvironmentOf(const std::string& path) {
  const std::string_view bin =
      BaseName(FolderOf(path)) == "bin" ? FolderOf(path) : std::string_view(path);
  const std::string prefix(BaseName(bin) == "bin" ? FolderOf(bin) : bin);
  return IsEnvironment(prefix) ? prefix : "";
}

bool IsCodeFile(const std::string& path) {
  return HasScriptEnding(path) || ReadStart(path, 2) == "#!";
}

bool IsProgram(const std::string& executable) {
  return !std::filesystem::path(executable).has_extension() || ReadStart(executable, 2) == "#!";
}

}  // namespace fanmill::client
