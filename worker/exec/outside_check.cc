#include "worker/exec/outside_check.h"

#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <optional>

#include "absl/strings/str_cat.h"
#include "lib/files/paths.h"
#include "lib/journal/disk.h"

namespace fanmill {
namespace {

std::string WithoutDots(const std::string& path) {
  return std::filesystem::path(path).lexically_normal();
}

}  // namespace

// The user may update a differing file while the batch runs.
SpawnFailure OutsideCheck::Check(const std::string& search_path) {
  for (const auto& files = spec_.directory().files(); compared_ < files.size(); ++compared_) {
    const pb::NamedFile& file = files[compared_];
    if (!file.path().starts_with('/')) continue;
    const std::string path = FileInPlaceOf(file.path(), search_path);
    const Stamp stamp = Stamp::Of(path);
    // A task that lacks a file, or cannot read it, fails by itself.
    if (!S_ISREG(stamp.mode)) continue;
    if (WithoutDots(path) == WithoutDots(file.path()) && IsShared(path, stamp)) continue;
    if (stamp != differing_ || differing_.is_young) {
      const std::optional<pb::NamedFile> own = DescribeFile("", path);
      if (!own.has_value() || own->sha256().empty() || HasBytesOf(*own, file)) continue;
    }
    differing_ = stamp;
    return Refusal(WithoutDots(path), WithoutDots(file.path()));
  }
  return {};
}

// Returns "" if the tasks use no such file, or if a setup or software has chosen another program.
std::string OutsideCheck::FileInPlaceOf(const std::string& path,
                                        const std::string& search_path) const {
  if (!IsProgramPath(path)) return path;
  std::string found =
      Resolve(std::filesystem::path(path).filename().string(), search_path, "").path;
  const bool is_submitters = std::ranges::count(spec_.caller_env(), "PATH=" + search_path) > 0;
  return is_submitters || WithoutDots(found) == WithoutDots(path) ? found : "";
}

// On a disk that the submitter may see too, a later change is the user's edit or a task's output.
bool OutsideCheck::IsShared(const std::string& path, const Stamp& stamp) const {
  const pb::Directory& submitters = spec_.directory();
  const std::optional<pb::Directory> here = IdentifyDirectory(spec_.cwd());
  if (here.has_value() && IsSameDirectory(*here, submitters)) {
    struct stat status = {};
    if (here->machine() == submitters.machine() ||
        (stat(path.c_str(), &status) == 0 && status.st_dev == here->device()))
      return true;
  }
  const int64_t changed_us = stamp.changed_s * 1'000'000 + stamp.changed_ns / 1'000;
  return changed_us >= static_cast<int64_t>(spec_.submitted_unix_us()) &&
         (IsOnThisMachine(submitters) || DiskAt(path).kind != DiskKind::kLocal);
}

SpawnFailure OutsideCheck::Refusal(const std::string& own, const std::string& listed) const {
  const char* const cure =
      spec_.group() != 0 ? "send it with the stage, or accept each host's own files with "
                           "clean-env = true"
      : spec_.has_job()  ? "or accept each host's own files with sbatch -D ."
                         : "use --send or --software, or accept each host's own files with --cwd .";
  const std::string difference =
      own == listed ? absl::StrCat("this host's ", PathText(own), " differs from the submitter's")
                    : absl::StrCat("this host would run ", PathText(own),
                                   " instead of the submitter's ", PathText(listed));
  return {ENOTDIR, absl::StrCat(difference, "; copy your file to the host, ", cure)};
}

}  // namespace fanmill
