#include "lib/transfer/write_group.h"

#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "lib/core/status_macros.h"
#include "lib/files/paths.h"
#include "lib/transfer/parallel.h"
#include "lib/transfer/thread_waits.h"

namespace fanmill {
namespace {

constexpr size_t kUnnamedFilesMax = 64;
constexpr uint64_t kUnnamedBytesMax = 16 << 20;  // The files that they replace still take space.
constexpr Duration kWriteGroupAge = Millis(100);

// A new descriptor has the lowest free number.
bool AreDescriptorsScarce(int newest) { return newest > sysconf(_SC_OPEN_MAX) / 2; }

bool IsSpaceScarce(int fd) {
  struct statvfs disk = {};
  return fstatvfs(fd, &disk) == 0 && disk.f_bavail * disk.f_frsize < 2 * kUnnamedBytesMax;
}

}  // namespace

absl::Status WriteGroup::WriteFolders(const pb::FileList& list, uint64_t number) {
  for (const pb::FileEntry& folder : list.folders()) SettleBefore(folder.path());
  return target_.WriteFolders(list, number);
}

absl::Status WriteGroup::Write(const pb::FileEntry& file, uint64_t number,
                               const TransferWatch& watch, FillFile fill, Hooks hooks) {
  SettleBefore(file.path());
  if (bytes_ + file.content().size() > kUnnamedBytesMax) Settle();
  // The other writer of this name may in turn wait for a name that this group holds.
  const TransferWatch while_taken = [&](const TransferNews& news) {
    Settle();
    return watch(news);
  };
  auto written = target_.WriteDraft(file, number, while_taken, fill);
  if (!waiting_.empty() && FaultOf(written.status()) == FileFault::kTarget) {
    Settle();  // The waiting files may have used up a quota.
    written = target_.WriteDraft(file, number, while_taken, fill);
  }
  ASSIGN_OR_RETURN(auto draft, std::move(written));
  if (draft == nullptr) {
    hooks.on_end(absl::OkStatus());
  } else {
    Enqueue({file.path(), std::move(hooks), std::move(draft)}, file.content().size());
  }
  return absl::OkStatus();
}

void WriteGroup::Keep(std::string path, FileDescriptor file, Hooks hooks) {
  Enqueue({std::move(path), std::move(hooks), nullptr, std::move(file)}, 0);
}

void WriteGroup::Settle() {
  const TimedWait wait(&ThreadWaits::disk);
  SyncTogether(target_.is_synced() ? waiting_.size() : 0, [this](size_t i) {
    if (fdatasync(waiting_[i].fd()) != 0) waiting_[i].sync_error = errno;
  });
  for (const Waiting& file : waiting_) file.hooks.on_end(End(file));
  waiting_.clear();
  bytes_ = 0;
}

bool WriteGroup::IsDue() const { return Now() >= After(began_, kWriteGroupAge); }

// The earlier file gets a contested path.
void WriteGroup::SettleBefore(const std::string& path) {
  if (std::ranges::any_of(waiting_, [&](const Waiting& each) { return IsWithin(path, each.path); }))
    Settle();
}

void WriteGroup::Enqueue(Waiting file, uint64_t bytes) {
  began_ = std::min(began_, Now());
  bytes_ += bytes;
  const int fd = waiting_.emplace_back(std::move(file)).fd();
  if (!target_.is_synced() || waiting_.size() >= kUnnamedFilesMax || AreDescriptorsScarce(fd) ||
      (waiting_.size() == 1 && IsSpaceScarce(fd)))
    Settle();
}

absl::Status WriteGroup::End(const Waiting& file) {
  if (file.sync_error != 0) return target_.CannotWrite(file.path, file.sync_error);
  if (file.draft == nullptr) return absl::OkStatus();
  if (file.hooks.before_name) RETURN_IF_ERROR(file.hooks.before_name());
  return target_.GiveName(*file.draft);
}

}  // namespace fanmill
