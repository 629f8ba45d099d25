#include "worker/exec/directory_check.h"

#include <algorithm>
#include <cerrno>
#include <ctime>
#include <filesystem>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/core/printable.h"
#include "lib/files/paths.h"
#include "lib/journal/disk.h"

namespace fanmill {
namespace {

constexpr size_t kFolderBytesShown = 200;

int64_t NanosOf(int64_t seconds, int64_t nanos) { return seconds * 1'000'000'000 + nanos; }

// The times of files come from this clock.
int64_t FileClockNs() {
  timespec now = {};
  clock_gettime(CLOCK_REALTIME_COARSE, &now);
  return NanosOf(now.tv_sec, now.tv_nsec);
}

}  // namespace

SpawnFailure DirectoryCheck::CheckTask(const TaskToRun& task) {
  SpawnFailure failure = CheckListed();
  if (failure.error != 0 || !is_own() || !spec_.directory().is_incomplete()) return failure;
  return CheckUnlisted(paths_->WordsOfTask(task.payload, task.number));
}

SpawnFailure DirectoryCheck::CheckTool() {
  SpawnFailure failure = CheckListed();
  if (failure.error != 0 || !is_own() || !spec_.directory().is_incomplete()) return failure;
  std::vector<std::string> words = paths_->WordsOfCommand();
  // The tool of a Python function compares that file itself.
  std::erase_if(words, [this](const std::string& word) {
    return std::ranges::any_of(spec_.env(), [&word](const std::string& entry) {
      return entry.starts_with("FANMILL_FUNCTION_FILE=") && entry.ends_with(":" + word);
    });
  });
  return CheckUnlisted(words);
}

// The user may update a differing file while the batch runs.
SpawnFailure DirectoryCheck::CheckListed() {
  if (is_shared_) return {};
  if (!is_own()) {
    const std::optional<pb::Directory> found = IdentifyDirectory(spec_.cwd());
    is_shared_ = found.has_value() && IsSameDirectory(*found, spec_.directory());
    if (is_shared_ || !found.has_value()) return {};
    paths_.emplace(spec_);
    found_unix_ns_ = FileClockNs();
    is_networked_ = found->is_networked();
  }
  for (const auto& files = spec_.directory().files(); compared_ < files.size(); ++compared_) {
    const pb::NamedFile& file = files[compared_];
    if (file.path().starts_with('/')) {  // OutsideCheck compares it.
      for (std::string& path : paths_->FileInHome(file.path())) equal_.insert(std::move(path));
      continue;
    }
    const Stamp stamp = Stamp::Of(JoinPath(spec_.cwd(), file.path()));
    if (stamp != differing_ || differing_.is_young || difference_.empty())
      difference_ = DifferenceOf(file);
    differing_ = stamp;
    if (!difference_.empty()) return Refusal(difference_);
    equal_.insert(file.path());
  }
  return {};
}

SpawnFailure DirectoryCheck::CheckUnlisted(const std::vector<std::string>& words) const {
  for (const std::string& word : words) {
    std::vector<std::string> files = paths_->FilesOf(word);
    // A host with its own directory is likely to have its own home too.
    if (files.empty()) files = paths_->FileInHome(word);
    for (const std::string& path : files) {
      if (equal_.contains(path) || !NeedsComparison(std::filesystem::path(spec_.cwd()) / path))
        continue;
      return Refusal(absl::StrCat("its ", PathText(path), " may differ from the submitter's"));
    }
  }
  return {};
}

// The batch's own tasks write the newer files. A network folder below a local one is shared.
bool DirectoryCheck::NeedsComparison(const std::string& path) const {
  const Stamp stamp = Stamp::Of(path);
  return NanosOf(stamp.changed_s, stamp.changed_ns) < found_unix_ns_ &&
         (is_networked_ || DiskAt(path).kind == DiskKind::kLocal);
}

// Returns "" if there is none.
std::string DirectoryCheck::DifferenceOf(const pb::NamedFile& file) const {
  if (file.path() == kWholeDirectory) return "the products would stay there";
  const std::optional<pb::NamedFile> own = DescribeFile(spec_.cwd(), file.path());
  if (!own.has_value()) return absl::StrCat("it lacks ", PathText(file.path()));
  if (HasBytesOf(*own, file)) return "";
  if (own->sha256().empty())
    return absl::StrCat("its ", PathText(file.path()), " is closed (permission denied)");
  return absl::StrCat("its ", PathText(file.path()), " differs from the submitter's");
}

SpawnFailure DirectoryCheck::Refusal(const std::string& difference) const {
  const char* const cure =
      spec_.group() != 0 ? "use hosts that share the folder, or remove scratch = false"
      : spec_.has_job()  ? "share the folder, or accept each host's own files with sbatch -D ."
                         : "use --send, or accept each host's own files with --cwd .";
  return {ENOTDIR,
          absl::StrCat("this host has its own folder ", Printable(spec_.cwd(), kFolderBytesShown),
                       ", and ", difference, "; ", cure),
          true};
}

}  // namespace fanmill
