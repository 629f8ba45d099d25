#include "lib/os/known_backups.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "lib/os/file.h"
#include "lib/os/process.h"

namespace fanmill {
namespace {

namespace fs = std::filesystem;

constexpr char kBackupLinks[] = "backup-folders";

}  // namespace

absl::Status RememberBackup(const std::string& state, const std::string& backup) {
  std::error_code error;
  const fs::path folder = fs::canonical(backup, error).parent_path();
  const fs::path links = fs::path(state) / kBackupLinks;
  mkdir(links.c_str(), S_IRWXU);
  for (int number = 1;; ++number) {
    const fs::path link = links / std::to_string(number);
    if (symlink(folder.c_str(), link.c_str()) == 0) return SyncDirectory(links);
    if (errno != EEXIST) {
      return absl::UnavailableError(
          absl::StrCat("cannot create ", link.string(), ": ", ErrorText(errno),
                       "; to keep the tasks of tickets out of the backup: fanmill up --close ",
                       folder.string()));
    }
    if (fs::read_symlink(link, error) == folder) return absl::OkStatus();
  }
}

std::vector<std::string> KnownBackups(const std::string& state) {
  std::vector<std::string> backups;
  if (state.empty()) return backups;
  for (const std::string& link : PathsIn(fs::path(state) / kBackupLinks)) {
    for (const std::string& entry : PathsIn(link)) {
      if (access((entry + "/" + kBackupIndexFile).c_str(), F_OK) == 0) backups.push_back(entry);
    }
  }
  return backups;
}

}  // namespace fanmill
