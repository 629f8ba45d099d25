#include "worker/process/open_places.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <system_error>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "lib/os/user.h"
#include "lib/os/variables_file.h"

namespace fanmill {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view kWritableSuffix = ":rw";

// /proc is not among them, because programs write to /proc/self.
constexpr const char* kSystemFolders[] = {"/bin", "/boot", "/etc",  "/lib",  "/lib32",
                                          "/nix", "/opt",  "/run",  "/sbin", "/lib64",
                                          "/sys", "/usr",  "/snap", "/var"};
// Their sockets look up names, or belong to the driver of the GPUs. Others, such as those of Docker
// and Slurm, start programs.
constexpr const char* kSystemServices[] = {"/run/nscd",
                                           "/run/nslcd",
                                           "/run/systemd/resolve",
                                           "/run/systemd/userdb",
                                           "/run/nvidia-persistenced",
                                           "/run/nvidia-fabricmanager",
                                           "/var/lib/sss/pipes"};
constexpr const char* kSystemSecrets[] = {"/run/user", "/run/secrets", "/run/credentials",
                                          "/var/lib/fanmill", "/var/spool"};
// A task could read the keys that the worker's user types there.
constexpr const char* kTerminals[] = {"/dev/tty", "/dev/pts"};
constexpr const char* kVariablesOfHome[] = {"HOME",          "XDG_CACHE_HOME", "XDG_CONFIG_HOME",
                                            "XDG_DATA_HOME", "XDG_STATE_HOME", "XDG_RUNTIME_DIR",
                                            "FANMILL_STATE"};

// Returns "" for an empty path. The path need not exist.
std::string PlaceOf(const std::string& path) {
  if (path.empty()) return "";
  std::error_code error;
  const fs::path absolute = fs::absolute(path, error);
  fs::path real = fs::weakly_canonical(absolute, error);
  if (error) real = absolute.lexically_normal();
  return real.has_filename() ? real : real.parent_path();
}

// Returns the program, its loader and its libraries. The parts of a gang start them again.
std::set<std::string> FilesOfProgram() {
  std::set<std::string> files = {"/proc/self/exe"};
  std::ifstream maps("/proc/self/maps");
  for (std::string line; std::getline(maps, line);) {
    const size_t path = line.find('/');
    if (path != std::string::npos && line.find(" r-xp ") < path) files.insert(line.substr(path));
  }
  return files;
}

// The worker's user keeps what no other user could read, and in a temporary folder could write.
Access AccessToEntry(const struct stat& entry, Access access, bool is_temporary) {
  if (S_ISLNK(entry.st_mode) || S_ISBLK(entry.st_mode)) return Access::kNone;
  if (entry.st_uid != geteuid()) return access;
  if ((entry.st_mode & (S_IRGRP | S_IROTH)) == 0) return Access::kNone;
  const bool is_shared = (entry.st_mode & S_IWOTH) != 0;
  return is_temporary && !is_shared ? std::min(access, Access::kRead) : access;
}

}  // namespace

PlaceRule RuleOfOpened(const std::string& value) {
  if (!value.ends_with(kWritableSuffix)) return {value, Access::kConnect};
  return {value.substr(0, value.size() - kWritableSuffix.size()), Access::kAll};
}

OpenPlaces::OpenPlaces(const std::vector<std::string>& closed,
                       const std::vector<PlaceRule>& chosen) {
  for (const char* name : kVariablesOfHome) Set(OwnVariable(name), Access::kNone);
  static const std::string home = HomeInDatabase();
  Set(home, Access::kNone);
  for (const std::string& path : closed) Set(path, Access::kNone);
  for (const char* path : kSystemSecrets) Set(path, Access::kNone);
  for (const char* path : kTerminals) Set(path, Access::kList);
  for (const char* path : kSystemFolders) Set(path, Access::kRead);
  for (const char* path : kSystemServices) Set(path, Access::kConnect);
  Set("/", Access::kAll);
  if (const std::string own = PlaceOf(OwnVariable("TMPDIR"));
      !own.empty() && AccessTo(own) == Access::kAll) {
    temporary_.insert(own);
  }
  temporary_.insert({PlaceOf("/tmp"), PlaceOf("/var/tmp")});
  temporary_.erase(PlaceOf("/dev/shm"));  // The semaphores of Python need it.
  for (const std::string& path : temporary_) Set(path, Access::kAll);
  for (const std::string& file : FilesOfProgram()) {
    const std::string folder = fs::path(PlaceOf(file)).parent_path();
    if (folder != "/" && AccessTo(folder) == Access::kAll) Set(folder, Access::kRead);
  }
  for (const auto& [path, access] : chosen) {
    Set(path, access);
    temporary_.erase(PlaceOf(path));
  }
  for (const auto& [place, access] : places_) {
    for (fs::path path = place; path.has_filename(); path = path.parent_path()) {
      if (struct stat status = {}; access != Access::kAll && stat(path.c_str(), &status) == 0)
        paths_.emplace(std::pair(status.st_dev, status.st_ino), path);
    }
  }
}

void OpenPlaces::Set(const std::string& path, Access access) {
  if (!path.empty()) places_[PlaceOf(path)] = access;
}

Access OpenPlaces::AccessTo(const std::string& path) const {
  fs::path above = path;
  while (!places_.contains(above) && above.has_filename()) above = above.parent_path();
  return places_.at(above);
}

Access OpenPlaces::LeastBelow(const std::string& folder, Access access) const {
  if (temporary_.contains(folder)) return Access::kNone;
  const std::string prefix = fs::path(folder) / "";
  for (auto place = places_.lower_bound(prefix);
       place != places_.end() && place->first.starts_with(prefix); ++place) {
    access = std::min(access, temporary_.contains(place->first) ? Access::kNone : place->second);
  }
  return access;
}

void OpenPlaces::AddTo(Ruleset& ruleset) const {
  for (const auto& [path, access] : places_) Add(path, access, false, ruleset);
  for (const std::string& file : FilesOfProgram()) ruleset.Allow(file, Access::kRead);
}

// A task may replace an entry of a temporary folder, so the rule uses the descriptor of the check.
void OpenPlaces::Add(const std::string& path, Access access, bool is_entry,
                     Ruleset& ruleset) const {
  if (access == Access::kNone) return;
  const FileDescriptor file(open(path.c_str(), O_PATH | O_NOFOLLOW | O_CLOEXEC));
  struct stat status = {};
  if (file.get() < 0 || fstat(file.get(), &status) != 0) return;
  Access least = LeastBelow(path, access);
  if (is_entry && least == access) {
    const auto known = paths_.find({status.st_dev, status.st_ino});
    if (known != paths_.end() && known->second != path) return;
    least = access =
        AccessToEntry(status, access, temporary_.contains(fs::path(path).parent_path()));
  }
  ruleset.Allow(file.get(), S_ISDIR(status.st_mode), least);
  if (least == access) return;
  std::error_code error;
  for (fs::directory_iterator next(path, error), end; !error && next != end;
       next.increment(error)) {
    if (!places_.contains(next->path())) Add(next->path(), access, true, ruleset);
  }
}

std::string OpenPlaces::Filter(const std::string& search_path) const {
  std::vector<std::string> folders = absl::StrSplit(search_path, ':');
  std::erase_if(folders, [this](const std::string& folder) {
    return folder.starts_with('/') && AccessTo(PlaceOf(folder)) < Access::kRead;
  });
  return absl::StrJoin(folders, ":");
}

}  // namespace fanmill
