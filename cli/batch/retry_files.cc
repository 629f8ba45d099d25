#include "cli/batch/retry_files.h"

#include <sys/stat.h>
#include <unistd.h>

#include <utility>

#include "absl/strings/str_cat.h"
#include "cli/base/command.h"
#include "cli/batch/exec_files.h"
#include "cli/batch/file_sender.h"
#include "lib/files/block.h"
#include "lib/files/paths.h"
#include "lib/os/file.h"
#include "lib/transfer/listing.h"

namespace fanmill::cli {
namespace {

// A larger file counts as unchanged if its size and its time are the same.
constexpr uint64_t kAlwaysComparedBytes = 1 << 20;
constexpr size_t kChangesNamedMax = 10;

std::string PathsClause(const char* label, const std::vector<std::string>& paths) {
  std::string text;
  for (size_t i = 0; i < paths.size(); ++i) {
    if (i == kChangesNamedMax) return absl::StrCat(text, " and ", paths.size() - i, " more");
    absl::StrAppend(&text, i == 0 ? absl::StrCat("; ", label, ": ") : ", ", PathText(paths[i]));
  }
  return text;
}

}  // namespace

absl::Status RetryFiles::Open() {
  struct stat status = {};
  // Only the workers need to see that file.
  if (stat(spec_.files().part_file().c_str(), &status) != 0) return store_.Connect();
  const absl::Status same =
      CheckPartFile(spec_.files(), static_cast<uint64_t>(status.st_size), ModifiedNs(status));
  return same.ok() ? store_.Connect() : absl::InvalidArgumentError(same.message());
}

absl::Status RetryFiles::ReadCommon(Parcel& parcel) {
  const pb::Files& files = spec_.files();
  std::vector<std::string> paths(files.common_paths().begin(), files.common_paths().end());
  if (!paths.empty() && files.script_path().empty()) return HashCommonFiles(paths, spec_, parcel);
  // An older command has recorded no paths, so the stored list supplies them.
  const absl::StatusOr<pb::FileList> stored = store_.downloader().List(files.common());
  if (!stored.ok()) return stored.status();
  pb::FileEntry script;
  for (const pb::FileEntry& file : stored->files()) {
    if (file.path().starts_with(kScriptPrefix)) {
      script = file;
    } else if (!files.scratch()) {
      return absl::InvalidArgumentError(
          "--resend: a program has supplied the files of this batch; run that program again");
    } else if (files.common_paths().empty()) {
      paths.push_back(file.path());
    }
  }
  if (script.path().empty()) return HashCommonFiles(paths, spec_, parcel);
  pb::FileEntry now;
  if (parcel.AddFile(files.script_path(), store_.watch(), now).ok()) {
    *script.mutable_content() = now.content();
    script.set_modified_ns(now.modified_ns());
  } else {  // The caller of `exec --script` may delete it at once.
    absl::StatusOr<std::string> names = store_.downloader().Names(script.content(), "the script");
    if (!names.ok()) return names.status();
    parcel.AddNames(*std::move(names));
  }
  return HashCommonFiles(paths, spec_, parcel, &script);
}

absl::Status RetryFiles::CompareCommon() {
  const auto& paths = spec_.files().common_paths();
  return Compare(spec_.files().common(), {paths.begin(), paths.end()});
}

absl::Status RetryFiles::CompareTask(const std::string& payload, uint64_t number,
                                     const std::string& attachment) {
  const pb::Attachment had = ParseAttachment(attachment).value_or(pb::Attachment());
  if (!had.error().empty()) return absl::OkStatus();  // The retry reads these files anyway.
  return Compare(had.files(),
                 ExpandPaths(spec_.files().sent(), recipe_, payload, number, ValuesAre::kPaths));
}

void RetryFiles::PrintChanges() const {
  if (changed_.empty() && added_.empty()) return;
  Say(absl::StrCat("the retry uses the files as batch ", spec_.retry_of(), " sent them",
                   PathsClause("changed since then", changed_), PathsClause("new", added_),
                   ". To send them as they are now, add --resend"));
}

absl::Status RetryFiles::Compare(const pb::Content& stored, const std::vector<std::string>& paths) {
  if (access(spec_.cwd().c_str(), X_OK) != 0) return absl::OkStatus();  // on another machine
  const absl::StatusOr<pb::FileList> list = store_.downloader().List(stored);
  // The FileSender reports deleted files.
  if (!list.ok()) return absl::IsDataLoss(list.status()) ? absl::OkStatus() : list.status();
  for (const pb::FileEntry& file : list->files()) {
    if (!seen_.insert(file.path()).second || file.is_folder()) continue;
    const bool is_script = file.path().starts_with(kScriptPrefix);
    if (!is_script && !spec_.files().scratch()) continue;  // A library chooses any names.
    const std::string path =
        is_script ? spec_.files().script_path() : JoinPath(spec_.cwd(), file.path());
    if (Differs(file, path)) changed_.push_back(is_script ? path : file.path());
  }
  const pb::FileList now = ListFiles(spec_, paths).value_or(pb::FileList());
  for (const pb::FileEntry& file : now.files()) {
    if (seen_.insert(file.path()).second) added_.push_back(file.path());
  }
  return absl::OkStatus();
}

bool RetryFiles::Differs(const pb::FileEntry& stored, const std::string& path) const {
  const bool is_script = stored.path().starts_with(kScriptPrefix);
  struct stat status = {};
  if (stat(path.c_str(), &status) != 0) return !is_script;
  const auto size = static_cast<uint64_t>(status.st_size);
  const bool is_executable = is_script || (status.st_mode & S_IXUSR) != 0;
  if (size != stored.content().size() || is_executable != stored.is_executable()) return true;
  if (size > kAlwaysComparedBytes && ModifiedNs(status) == stored.modified_ns()) return false;
  pb::FileEntry now;
  return !Parcel().AddFile(path, store_.watch(), now).ok() ||
         now.content().name() != stored.content().name();
}

}  // namespace fanmill::cli
