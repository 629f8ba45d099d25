#include "batch/output/family_files.h"

#include <sys/stat.h>

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "batch/options/batch_names.h"
#include "lib/client/family.h"
#include "lib/client/returned_lists.h"
#include "lib/core/status_macros.h"
#include "lib/files/paths.h"
#include "lib/terminal/command.h"
#include "lib/transfer/listing.h"
#include "lib/transfer/parcel.h"

namespace fanmill::cli {
namespace {

constexpr std::time_t kFileClockLagSeconds = 2;

// Unlike HasContent, it reads a file only once for all the tasks that have returned its path.
absl::StatusOr<pb::Content> ContentOnDisk(const std::string& path, const TransferWatch& watch) {
  pb::FileEntry entry;
  entry.mutable_content()->set_name(LinkTargetAt(path));
  if (!entry.content().name().empty()) return entry.content();
  const absl::Status read = Parcel().AddFile(path, watch, entry);
  if (!read.ok() && !absl::IsInvalidArgument(read)) return read;
  return entry.content();
}

}  // namespace

absl::Status FamilyFiles::Protect(pb::FileList& list, uint64_t number, const TransferWatch& watch) {
  std::set<std::string> outdated;
  for (const pb::FileEntry& file : list.files()) {
    const std::string path = JoinPath(target_.path(), file.path());
    struct stat status = {};
    if (lstat(path.c_str(), &status) != 0 || !judged_.insert(file.path()).second) continue;
    if (status.st_ctime + kFileClockLagSeconds > refreshed_) {
      if (absl::Status read = Refresh(watch); !read.ok()) return read;
    }
    const auto [begin, end] = returned_.equal_range(file.path());
    const auto content = begin == end ? pb::Content() : ContentOnDisk(path, watch);
    if (!content.ok()) return content.status();
    bool is_known = false;
    for (auto at = begin; at != end; ++at) {
      const auto& [batch, writer, theirs] = at->second;
      if (!AreEqual(theirs, *content)) continue;
      is_known = true;
      if (writer != number) target_.NoteWritten(file.path(), writer);
      if (writer == number && batch > batch_ && !AreEqual(theirs, file.content()) &&
          outdated.insert(file.path()).second) {
        Say(absl::StrCat(PathText(file.path()), " stays as the retry in batch ", batch,
                         " has returned it; for the older file, choose another --return-to"));
      }
    }
    // The first note of a path stands. A task may replace the file of its own earlier run.
    if (is_known || status.st_ctime >= doubtful_since_s_) {
      target_.NoteWritten(file.path(), is_known ? number : 0);
    }
  }
  auto& files = *list.mutable_files();
  const auto is_outdated = [&](const pb::FileEntry& file) {
    return outdated.contains(file.path());
  };
  files.erase(std::remove_if(files.begin(), files.end(), is_outdated), files.end());
  return absl::OkStatus();
}

// Only a retry waits for a silent controller. A first batch rarely has a family while it runs.
absl::Status FamilyFiles::Refresh(const TransferWatch& watch) {
  refreshed_ = std::time(nullptr);
  auto family = client::ListFamily(cluster_, batch_);
  while (is_retry_ && absl::IsUnavailable(family.status()) && !cluster_.ShutdownHeard()) {
    if (absl::Status goes_on = watch({}); !goes_on.ok()) return goes_on;
    family = client::ListFamily(cluster_, batch_);
  }
  if (!family.ok()) return is_retry_ ? family.status() : absl::OkStatus();
  for (const auto& [batch, status] : *family) {
    const pb::BatchProgress& progress = status.progress;
    if (batch == batch_ || ReadNew(progress).ok()) continue;
    if (progress.ok() == 0 && !progress.only_phase()) continue;
    const auto submitted_s = static_cast<int64_t>(progress.submitted_unix_us() / 1'000'000);
    doubtful_since_s_ = std::min(doubtful_since_s_, submitted_s);
  }
  return absl::OkStatus();
}

absl::Status FamilyFiles::ReadNew(const pb::BatchProgress& batch) {
  if (!sources_.contains(batch.batch())) {
    const absl::StatusOr<TaskNumbers> numbers = ReadTaskNumbers(cluster_, batch);
    if (!numbers.ok()) return numbers.status();
    Source source{{cluster_, batch.batch()}, *numbers};
    RangeSet all;
    all.Add(0, kTasksPerBatchMax);
    source.results.OnlyTasks(all);  // The results then stay unread for the sink. R161
    sources_.emplace(batch.batch(), std::move(source));
  }
  Source& source = sources_.at(batch.batch());
  absl::Status read;
  const auto take = [&](const client::ResultHead& result,
                        const absl::StatusOr<pb::FileList>& list) {
    if (!list.ok()) return read.Update(list.status());
    for (const pb::FileEntry& file : list->files()) {
      returned_.insert(
          {file.path(), {batch.batch(), source.numbers.NumberOf(result.task), file.content()}});
    }
  };
  RETURN_IF_ERROR(client::ReadReturnedLists(cluster_, batch.batch(), source.results, take));
  if (source.results.has_gaps()) read.Update(absl::DataLossError("results were deleted"));  // R189
  return read;
}

}  // namespace fanmill::cli
