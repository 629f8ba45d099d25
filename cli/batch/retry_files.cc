#include "cli/batch/retry_files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "batch/options/input_files.h"
#include "batch/options/software.h"
#include "batch/submit/file_sender.h"
#include "cli/batch/exec_files.h"
#include "lib/client/input_check.h"
#include "lib/client/returned_lists.h"
#include "lib/client/store.h"
#include "lib/command/template.h"
#include "lib/core/status_macros.h"
#include "lib/files/block.h"
#include "lib/files/paths.h"
#include "lib/os/file.h"
#include "lib/terminal/command.h"
#include "lib/transfer/part_file.h"
#include "lib/transfer/prefetcher.h"
#include "lib/transfer/written_marks.h"

namespace fanmill::cli {
namespace {

// A larger file counts as unchanged if it has its old size, and both its times are the old one.
constexpr uint64_t kAlwaysComparedBytes = 1 << 20;
constexpr int64_t kTimesApartNsMax = 1'000'000'000;  // cp -p and touch set only one of them back.
constexpr size_t kChangesNamedMax = 10;

std::string PathsClause(const char* label, const std::vector<std::string>& paths) {
  std::string text;
  for (size_t i = 0; i < paths.size(); ++i) {
    if (i == kChangesNamedMax) return absl::StrCat(text, " and ", paths.size() - i, " more");
    absl::StrAppend(&text, i == 0 ? absl::StrCat("; ", label, ": ") : ", ", PathText(paths[i]));
  }
  return text;
}

class RetryFiles {
 public:
  // The cluster and the retry's spec outlive it.
  RetryFiles(client::Cluster& cluster, pb::Spec& spec)
      : spec_(spec), store_(cluster, spec.retry_of()) {}

  // Call it first. Returns an error if the file of --pipe-part has changed.
  absl::Status Open();

  // Hashes the common files as they are now, and names them in the spec.
  absl::Status ReadCommon(Parcel& parcel);

  // Unchanged software goes into the parcel, because the sink may have deleted it.
  void CompareSoftware(Parcel& parcel);
  absl::Status CompareCommon();
  absl::Status CompareTask(const std::string& payload, uint64_t number,
                           const std::string& attachment);
  // Call it after the last task, because the tasks wait to share the requests for their lists.
  absl::Status CompareWaiting();
  // Forgets the changes that the returned files of the batch and of its retries have made.
  void ForgetReturned(client::Cluster& cluster, const client::Family& family);
  // Returns an error that names the paths that those have found changed, deleted or new.
  absl::Status RefuseChanges() const;

 private:
  absl::Status Compare(const pb::Content& stored, const std::vector<std::string>& paths);
  void CompareList(const pb::FileList& list, const std::vector<std::string>& paths);
  bool Differs(const pb::FileEntry& stored, const std::string& path) const;

  pb::Spec& spec_;
  const Recipe recipe_ = RecipeOf(spec_);
  client::Store store_;
  Prefetcher lists_{store_.downloader(), Prefetcher::NoFiles};
  std::vector<std::vector<std::string>> waiting_;  // the paths of each of those lists
  std::set<std::string> seen_;
  std::vector<std::string> changed_;
  std::vector<std::string> added_;
};

absl::Status RetryFiles::Open() {
  const pb::Files& files = spec_.files();
  const FileDescriptor part(open(files.part_file().c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  if (part.get() < 0) return store_.Connect();  // Only the workers need to see that file.
  const BlockRange whole{0, files.part_file_bytes()};
  const absl::Status same = CheckPartFile(part.get(), files, {&whole, 1});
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

void RetryFiles::CompareSoftware(Parcel& parcel) {
  if (!spec_.software().has_files() || access(spec_.cwd().c_str(), X_OK) != 0) return;
  for (const PackFormat format : {PackFormat::kCurrent, PackFormat::kFirst}) {
    pb::Software now = spec_.software();
    if (PackSoftware(now, parcel, WithProgress(), format).ok() &&
        AreEqual(now.files(), spec_.software().files()))
      return;
    parcel = {};
  }
  changed_.push_back(SoftwareOf(spec_));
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

void RetryFiles::ForgetReturned(client::Cluster& cluster, const client::Family& family) {
  const bool has_checkpoints = spec_.files().has_checkpoints();
  if ((added_.empty() && changed_.empty()) || !(ReturnsFiles(spec_) || has_checkpoints)) return;
  // The sink has only the newest checkpoint, so the marks on the files have to show the others.
  WrittenMarks marks(spec_.cwd());
  const auto is_unfinished = [&](const std::string& path) {
    return marks.Find(JoinPath(spec_.cwd(), path), path.substr(path.rfind('/') + 1)) ==
           Mark::kUnfinished;
  };
  if (has_checkpoints || !spec_.files().returned_failed().empty()) {
    std::erase_if(added_, is_unfinished);
    std::erase_if(changed_, is_unfinished);
  }
  std::multimap<std::string, pb::Content> returned;
  const auto take = [&](const client::ResultHead&, const absl::StatusOr<pb::FileList>& list) {
    if (!list.ok()) return;
    for (const pb::FileEntry& file : list->files()) returned.emplace(file.path(), file.content());
  };
  RangeSet all;
  all.Add(0, kTasksPerBatchMax);
  for (const auto& [batch, relative] : family.batches) {
    client::ResultReader results(cluster, batch);
    results.OnlyTasks(all);  // They then stay unread for the sink. R161
    // The files of deleted results count as new.
    client::ReadReturnedLists(cluster, batch, results, take).IgnoreError();
  }
  std::erase_if(added_, [&returned](const std::string& path) { return returned.contains(path); });
  std::erase_if(changed_, [&](const std::string& path) {
    const auto [first, end] = returned.equal_range(path);
    return std::any_of(first, end, [&](const auto& version) {
      return HasContent(JoinPath(spec_.cwd(), path), version.second);
    });
  });
}

absl::Status RetryFiles::RefuseChanges() const {
  if (changed_.empty() && added_.empty()) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      "batch ", spec_.retry_of(), " sent other files than you have now",
      PathsClause("changed since then", changed_), PathsClause("new", added_),
      ". To send them as they are now, add --resend; to use the old ones, add --allow-stale"));
}

absl::Status RetryFiles::Compare(const pb::Content& stored, const std::vector<std::string>& paths) {
  if (access(spec_.cwd().c_str(), X_OK) != 0) return absl::OkStatus();  // on another machine
  if (!IsValid(stored, kFileListBytesMax)) return absl::OkStatus();
  pb::Attachment attachment;
  *attachment.mutable_files() = stored;
  lists_.Add(std::move(attachment));
  waiting_.push_back(paths);
  return waiting_.size() < kResultsAheadMax ? absl::OkStatus() : CompareWaiting();
}

// The FileSender reports deleted files.
absl::Status RetryFiles::CompareWaiting() {
  for (const std::vector<std::string>& paths : std::exchange(waiting_, {})) {
    const absl::StatusOr<pb::FileList> list = lists_.List();
    lists_.Pop();
    if (!list.ok() && !absl::IsDataLoss(list.status())) return list.status();
    if (list.ok()) CompareList(*list, paths);
  }
  return absl::OkStatus();
}

void RetryFiles::CompareList(const pb::FileList& list, const std::vector<std::string>& paths) {
  for (const pb::FileEntry& file : list.files()) {
    if (!seen_.insert(file.path()).second || file.is_folder()) continue;
    const bool is_script = file.path().starts_with(kScriptPrefix);
    if (!is_script && !spec_.files().scratch()) continue;  // A library chooses any names.
    const std::string path =
        is_script ? spec_.files().script_path() : JoinPath(spec_.cwd(), file.path());
    if (Differs(file, path)) changed_.push_back(is_script ? path : file.path());
  }
  const pb::FileList now = ListInputs(spec_, paths).value_or(pb::FileList());
  for (const pb::FileEntry& file : now.files()) {
    if (seen_.insert(file.path()).second) added_.push_back(file.path());
  }
}

bool RetryFiles::Differs(const pb::FileEntry& stored, const std::string& path) const {
  if (RemoteFolderOf(spec_.files().remote(), stored.path()) != nullptr) {
    const auto now = IndexOfObjects(spec_.files().remote()).Find(stored.path(), WatchRemoteWork);
    return now.ok() && (now->size != stored.object().content().size() ||
                        now->time_s != stored.object().time_s());
  }
  const bool is_script = stored.path().starts_with(kScriptPrefix);
  struct stat status = {};
  if (stat(path.c_str(), &status) != 0) return !is_script;
  const auto size = static_cast<uint64_t>(status.st_size);
  const bool is_executable = is_script || (status.st_mode & S_IXUSR) != 0;
  if (size != stored.content().size() || is_executable != stored.is_executable()) return true;
  if (size > kAlwaysComparedBytes && ModifiedNs(status) == stored.modified_ns() &&
      std::abs(ChangedNs(status) - stored.modified_ns()) < kTimesApartNsMax)
    return false;
  return !HasContent(path, stored.content());
}

// A retry cannot cut its input again, because the blocks would not fit those of the other tasks.
absl::Status CheckPipedFile(const pb::Spec& spec) {
  const pb::Files& files = spec.files();
  struct stat status = {};
  if (stat(files.piped_file().c_str(), &status) != 0) {
    if (files.has_blocks() && files.part_file().empty()) {
      Say("the tasks get their stored blocks; if the input has changed, submit it again");
    }
    return absl::OkStatus();
  }
  if (HasPartStamp(status, files)) return absl::OkStatus();
  return absl::InvalidArgumentError(
      PathText(files.piped_file()) +
      " has changed, but a retry gets the old stdin. To use the new file, run the whole command "
      "again; to use the old one, add --allow-stale");
}

}  // namespace

absl::Status CheckRetryInputs(client::Cluster& cluster, const EarlierBatch& earlier,
                              const RangeSet& chosen, const EarlierStages& stages, pb::Spec spec) {
  if (!spec.has_conditions()) return absl::OkStatus();
  *spec.mutable_order() = stages.all;
  const pb::Files& files = spec.files();
  const bool sends =
      !files.sent().empty() || !files.common_paths().empty() || !files.piped_file().empty();
  absl::StatusOr<client::InputCheck> check = client::InputCheck::Load(cluster, spec, sends);
  if (!check.ok()) return check.status();
  absl::Status fresh = check->CheckSoftware(spec);
  for (const std::string& path : {files.piped_file(), files.part_file(), files.script_path()}) {
    fresh.Update(check->CheckSent(spec, ".", path));
  }
  for (const std::string& path : files.common_paths()) {
    fresh.Update(check->CheckSent(spec, spec.cwd(), path));
  }
  if (fresh.ok() && check->ChecksTasks(spec)) {
    client::ValueReader values(cluster, earlier.batch);
    fresh = ForEachPayload(chosen, values, [&](uint64_t task, const std::string& payload) {
      return check->CheckTask(spec, payload, earlier.numbers.NumberOf(task));
    });
  }
  if (const std::string notice = check->Notice(spec); fresh.ok() && !notice.empty()) Say(notice);
  return fresh;
}

absl::Status PrepareFiles(client::Cluster& cluster, const EarlierBatch& earlier,
                          const client::Family& family, const RangeSet& chosen, RetryFlags flags,
                          pb::Spec& spec, RetryParcels& parcels) {
  if (!spec.has_files() && !spec.software().has_files()) return absl::OkStatus();
  if (spec.files().has_remote()) {
    absl::Status usable = OpenRemotes(spec.cwd(), *spec.mutable_files()->mutable_remote());
    if (usable.ok()) usable = CheckRemotesOf(spec);
    if (usable.ok()) usable = AddRemoteTools(spec);
    if (!usable.ok()) return usable;
  }
  RetryFiles files(cluster, spec);
  if (absl::Status opened = files.Open(); !opened.ok()) return opened;
  if (!flags.allow_stale) RETURN_IF_ERROR(CheckPipedFile(spec));
  if (flags.resend) {
    const absl::Status read =
        spec.has_files() ? files.ReadCommon(parcels.common) : absl::OkStatus();
    return read.ok() && spec.software().has_files() ? PackWithProgress(spec, parcels.software)
                                                    : read;
  }
  files.CompareSoftware(parcels.software);
  if (flags.allow_stale) return absl::OkStatus();
  absl::Status compared = files.CompareCommon();
  if (compared.ok() && !spec.files().sent().empty()) {
    client::ValueReader values(cluster, earlier.batch);
    compared = ForEachPayload(chosen, values, [&](uint64_t task, const std::string& payload) {
      return files.CompareTask(payload, earlier.numbers.NumberOf(task), values.AttachmentOf(task));
    });
  }
  RETURN_IF_ERROR(compared);
  RETURN_IF_ERROR(files.CompareWaiting());
  files.ForgetReturned(cluster, family);
  return files.RefuseChanges();
}

}  // namespace fanmill::cli
