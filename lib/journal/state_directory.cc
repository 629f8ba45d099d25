#include "lib/journal/state_directory.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <cerrno>
#include <chrono>
#include <cinttypes>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <optional>
#include <system_error>
#include <thread>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "lib/core/epoch.h"
#include "lib/core/printable.h"
#include "lib/journal/disk.h"
#include "lib/os/cleaner.h"
#include "lib/os/own_directory.h"
#include "lib/os/process.h"

namespace fanmill {
namespace {

constexpr size_t kIdentityBytesMax = 128;

// Who wrote its number into the lock file last; for the message alone.
std::string Holder(int lock) {
  char text[32] = {};
  const ssize_t size = pread(lock, text, sizeof text - 1, 0);
  if (size <= 0) return "another process";
  const std::string_view line(text);
  return "process " + Printable(line.substr(0, line.find('\n')), sizeof text);
}

// Whether that process runs here and is one of this program. A file system that is not local may
// grant its lock a second time.
bool HolderRuns(int lock) {
  char text[32] = {};
  if (pread(lock, text, sizeof text - 1, 0) <= 0) return false;
  const long pid = std::strtol(text, nullptr, 10);
  if (pid <= 0 || pid == getpid()) return false;
  std::error_code error;
  const auto theirs = std::filesystem::read_symlink(absl::StrCat("/proc/", pid, "/exe"), error);
  return !error && theirs == std::filesystem::read_symlink("/proc/self/exe", error);
}

// Returns false and sets errno on failure. Only IsHeld takes a shared lock, and only for a moment.
bool TakeExclusive(int lock) {
  constexpr int kTriesMax = 10'000;
  for (int tries = 1; flock(lock, LOCK_EX | LOCK_NB) != 0; ++tries) {
    if (errno != EWOULDBLOCK || tries == kTriesMax || flock(lock, LOCK_SH | LOCK_NB) != 0)
      return false;
    flock(lock, LOCK_UN);
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  return true;
}

absl::StatusOr<FileDescriptor> Lock(const std::string& path) {
  const std::string name = path + "/lock";
  FileDescriptor lock(open(name.c_str(), O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600));
  if (lock.get() < 0) return UnusableState(path, errno);
  if (!TakeExclusive(lock.get())) {
    if (errno != EWOULDBLOCK) return UnusableState(path, errno);
    return UnusableState(
        path, Holder(lock.get()) +
                  " is using it; stop that process, or choose another directory with --state DIR");
  }
  KeepWithFolder(name);
  const std::string holder = absl::StrCat(getpid(), "\n");
  // In this order: a file that is emptied and written anew, ext4 writes to the disk when it is
  // closed, and a short run waits for that at its end.
  if (!WriteAll(lock.get(), holder) ||
      ftruncate(lock.get(), static_cast<off_t>(holder.size())) != 0) {
    return UnusableState(path, errno);
  }
  return lock;
}

struct Stamp {
  uint64_t id;
  uint64_t epoch;
  uint64_t time = 0;  // 0: an earlier release has written the file
};

std::string Format(const Stamp& stamp) {
  return absl::StrCat("fanmill-state 1 id ", absl::Hex(stamp.id, absl::kZeroPad16), " epoch ",
                      stamp.epoch, stamp.time == 0 ? "" : absl::StrCat(" time ", stamp.time), "\n");
}

std::optional<Stamp> Parse(const std::string& text) {
  Stamp stamp = {};
  if (std::sscanf(text.c_str(), "fanmill-state 1 id %" SCNx64 " epoch %" SCNu64 " time %" SCNu64,
                  &stamp.id, &stamp.epoch, &stamp.time) < 2) {
    return std::nullopt;
  }
  if (Format(stamp) != text || stamp.id == 0) return std::nullopt;
  return stamp;
}

// Nothing where there is no such file yet.
absl::StatusOr<std::optional<Stamp>> ReadStamp(const std::string& path, const std::string& name) {
  const FileDescriptor file(open(name.c_str(), O_RDONLY | O_NOFOLLOW | O_CLOEXEC));
  if (file.get() < 0 && errno == ENOENT) return std::nullopt;
  char text[kIdentityBytesMax];
  const ssize_t size = file.get() < 0 ? -1 : read(file.get(), text, sizeof text);
  if (size < 0) return UnusableState(path, errno);
  std::optional<Stamp> stamp = Parse(std::string(text, static_cast<size_t>(size)));
  if (!stamp.has_value()) {
    return UnusableState(
        path, "its file " + name +
                  " is damaged; restore the directory from a backup, or start with an empty one");
  }
  return stamp;
}

// If the clock is behind, a random step keeps two copies of the directory from the same epoch.
uint64_t TimeAfter(uint64_t last) {
  constexpr uint64_t kStepMax = 1000;
  const auto now = static_cast<uint64_t>(std::chrono::system_clock::now().time_since_epoch() /
                                         std::chrono::milliseconds(10));
  return now > last ? now : last + 1 + RandomId() % kStepMax;
}

}  // namespace

uint64_t InodeAt(const std::string& path) {
  struct stat status = {};
  return stat(path.c_str(), &status) == 0 ? status.st_ino : 0;
}

bool IsOpenFileAt(int fd, const std::string& path) {
  struct stat status = {};
  return fstat(fd, &status) == 0 && status.st_ino == InodeAt(path);
}

absl::Status CheckNoBackup(const std::string& state) {
  const auto has = [&state](const char* name) {
    return access((std::filesystem::path(state) / name).c_str(), F_OK) == 0;
  };
  if (has(kBackupIndexFile)) {
    return absl::InvalidArgumentError(
        state + " is a backup; copy it into another state directory with fanmill restore");
  }
  if (!has(kRestoringFile)) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("the restore into ", state, " has not finished; repeat fanmill restore"));
}

absl::StatusOr<StateDirectory> StateDirectory::Open(const std::string& path, bool synced) {
  absl::Status usable = CheckNoBackup(std::filesystem::path(path).parent_path());
  if (!usable.ok()) return usable;
  if (absl::Status own = MakeOwnDirectory(path, MadeFor::kFanmill); !own.ok()) return own;
  if (DiskAt(path).kind == DiskKind::kNetwork) {
    return UnusableState(path,
                         "it is on a network file system, where locks and durable writes are not "
                         "reliable; choose a local directory with --state DIR");
  }
  FileDescriptor hold = HoldFolder(path);
  absl::StatusOr<FileDescriptor> lock = Lock(path);
  if (!lock.ok()) return lock.status();
  StateDirectory directory(path, *std::move(lock));
  directory.hold_ = std::move(hold);
  if (absl::Status raised = directory.RaiseEpoch(synced); !raised.ok()) return raised;
  return directory;
}

bool StateDirectory::IsHeld(const std::string& path) {
  const FileDescriptor lock(open((path + "/lock").c_str(), O_RDONLY | O_NOFOLLOW | O_CLOEXEC));
  if (lock.get() < 0) return false;
  if (flock(lock.get(), LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK) return true;
  return DiskAt(path).kind != DiskKind::kLocal && HolderRuns(lock.get());
}

bool StateDirectory::IsOlderOrOther(const std::string& identity, const std::string& last) {
  const std::optional<Stamp> is = Parse(identity), was = Parse(last);
  return is.has_value() && was.has_value() && (is->id != was->id || is->epoch < was->epoch);
}

absl::StatusOr<bool> StateDirectory::Mend() {
  const bool has_lock = IsOpenFileAt(lock_.get(), path_ + "/lock");
  if (!has_lock) {
    absl::StatusOr<FileDescriptor> lock = Lock(path_);
    if (!lock.ok()) return lock.status();
    lock_ = *std::move(lock);
  }
  const std::string name = path_ + "/identity";
  // A read also fails without a free descriptor.
  const std::string text = SmallFileText(name);
  if (text.empty() ? InodeAt(name) != 0 : text == IdentityText()) return !has_lock;
  if (absl::Status written = ReplaceFile(name, IdentityText()); !written.ok()) return written;
  return true;
}

std::string StateDirectory::IdentityText() const { return Format({id_, epoch_, time_}); }

uint64_t StateDirectory::dated_epoch() const { return EpochAt(time_, epoch_); }

absl::Status StateDirectory::RaiseEpoch(bool synced) {
  const std::string name = path_ + "/identity";
  absl::StatusOr<std::optional<Stamp>> read = ReadStamp(path_, name);
  if (!read.ok()) return read.status();
  Stamp stamp = read->value_or(Stamp{RandomId(), 0});
  if (stamp.epoch >= kEpochMax) {
    return UnusableState(path_,
                         "it has reached the maximum number of starts; start with an empty one");
  }
  ++stamp.epoch;
  stamp.time = TimeAfter(stamp.time);
  if (absl::Status written = ReplaceFile(name, Format(stamp), synced); !written.ok())
    return written;
  id_ = stamp.id;
  epoch_ = stamp.epoch;
  time_ = stamp.time;
  return absl::OkStatus();
}

}  // namespace fanmill
