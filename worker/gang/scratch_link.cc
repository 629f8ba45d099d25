#include "worker/gang/scratch_link.h"

#include <sys/stat.h>

#include <cerrno>
#include <filesystem>

#include "absl/strings/escaping.h"
#include "lib/os/variables_file.h"
#include "lib/transfer/pieces.h"

namespace fanmill {
namespace {

namespace fs = std::filesystem;

// A confined task cannot write to /tmp.
constexpr char kLinkPrefix[] = "/dev/shm/fanmill-mpi-";

bool IsOwnLink(const std::string& path) {
  struct stat seen = {};
  return lstat(path.c_str(), &seen) == 0 && S_ISLNK(seen.st_mode) && seen.st_uid == geteuid();
}

// A killed part leaves its link.
void RemoveDanglingLinks() {
  std::error_code error;
  for (fs::directory_iterator next("/dev/shm", error), end; !error && next != end;
       next.increment(error)) {
    const std::string path = next->path();
    if (path.starts_with(kLinkPrefix) && IsOwnLink(path) && access(path.c_str(), F_OK) != 0)
      unlink(path.c_str());
  }
}

}  // namespace

std::optional<std::string> DirectoryInScratch() {
  std::error_code error;
  const fs::path scratch = fs::canonical(OwnVariable("FANMILL_FILES"), error);
  const fs::path below = fs::current_path(error).lexically_relative(scratch);
  if (scratch.empty() || below.empty() || *below.begin() == "..") return std::nullopt;
  return below;
}

absl::Status ScratchLink::Make(GangPart& part) {
  if (part.count() == 1 || !DirectoryInScratch().has_value()) return absl::OkStatus();
  RemoveDanglingLinks();
  const std::string path =
      kLinkPrefix + absl::BytesToHexString(Sha256(part.place.key()).substr(0, 8));
  if (symlink(OwnVariable("FANMILL_FILES").c_str(), path.c_str()) == 0) {
    SetVariable(part.command.env, "PWD", path_ = path);
  } else if (errno == EEXIST && !IsOwnLink(path)) {  // Parts may share a host.
    return absl::UnavailableError("another user has created " + path + "; run the command again");
  }
  return absl::OkStatus();
}

}  // namespace fanmill
