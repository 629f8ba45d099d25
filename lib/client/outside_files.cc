#include "lib/client/outside_files.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <functional>
#include <optional>
#include <string_view>
#include <utility>

#include "lib/client/names.h"
#include "lib/files/paths.h"
#include "lib/os/subprocess.h"
#include "lib/os/variables_file.h"
#include "lib/software/members.h"

namespace fanmill::client {
namespace {

bool IsBelow(const std::string& path, const std::string& folder) {
  return folder.size() > 1 && IsWithin(path, folder);
}

}  // namespace

OutsideFiles::OutsideFiles(const pb::Spec& spec)
    : spec_(spec), home_(fanmill::RealPath(OwnVariable("HOME"))) {}

void OutsideFiles::AddFile(const std::string& path) {
  if (!paths_.insert(path).second || !IsUsers(path)) return;
  Usage& usage = IsProgramPath(path) || IsCodeFile(path) ? code_ : data_;
  if (usage.files == kListedFilesMax || usage.hashed_bytes >= kListedBytesMax) return;
  std::optional<pb::NamedFile> file = DescribeFile("", path);
  if (!file.has_value()) return;
  ++usage.files;
  usage.hashed_bytes += WhollyHashedBytes(*file);
  found_.push_back(*std::move(file));
}

std::vector<pb::NamedFile> OutsideFiles::Take() { return std::exchange(found_, {}); }

bool OutsideFiles::IsUsers(const std::string& path) const {
  struct stat status = {};
  if (stat(path.c_str(), &status) != 0 || !S_ISREG(status.st_mode) ||
      (status.st_uid != geteuid() && access(path.c_str(), W_OK) != 0))
    return false;
  const std::string real = fanmill::RealPath(path);
  const pb::Software& software = spec_.software();
  if (IsOfEachHost(real, home_) || IsBelow(real, fanmill::RealPath(software.folder())))
    return false;
  // Installers put their compiled programs beside the user's scripts.
  if (IsBelow(real, home_ + "/.local/bin") && !IsCodeFile(real)) return false;
  return software.image().empty() ||
         std::ranges::any_of(software.mounts(), std::bind_front(IsWithin, std::string_view(path)));
}

}  // namespace fanmill::client
