#include "archive/backup/contents.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <set>
#include <system_error>

#include "lib/os/file.h"

namespace fanmill::backup {

bool IsContent(const std::string& name) {
  const std::string path = "/" + name;
  const std::string without_number = path.substr(0, path.find_last_not_of("0123456789") + 1);
  return std::ranges::any_of(kSmallFiles, [&](const char* small) { return name == small; }) ||
         std::ranges::any_of(kJournals, [&](const Journal& journal) {
           return path == journal.FileIn("") || without_number == journal.SegmentsIn("") + "/";
         });
}

bool IsInside(const std::string& path, const std::string& folder) {
  const auto resolve = [](const std::string& typed) -> std::string {
    std::error_code ignored;
    return std::filesystem::weakly_canonical(std::filesystem::absolute(typed, ignored), ignored) /
           "";
  };
  const std::string outer = resolve(folder);
  return !outer.empty() && resolve(path).starts_with(outer);
}

absl::Status SyncContents(const std::string& folder, const std::vector<verify::BackupFile>& files) {
  std::set<std::string> paths = {folder};
  for (const verify::BackupFile& file : files) {
    const std::filesystem::path path = std::filesystem::path(folder) / file.name;
    paths.insert({path.string(), path.parent_path().string()});
  }
  for (const std::string& path : paths) {
    const FileDescriptor file(open(path.c_str(), O_RDONLY | O_CLOEXEC));
    if (file.get() < 0 || fsync(file.get()) != 0)
      return verify::BackupFileError("sync", path, errno);
  }
  return absl::OkStatus();
}

}  // namespace fanmill::backup
