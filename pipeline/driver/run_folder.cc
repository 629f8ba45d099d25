#include "pipeline/driver/run_folder.h"

#include <fcntl.h>

#include <cerrno>
#include <cstdint>
#include <filesystem>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "batch/output/text_file.h"
#include "fleet/supervisor/drivers.h"
#include "lib/core/printable.h"
#include "lib/journal/secret_files.h"
#include "lib/os/cleaner.h"
#include "lib/os/clock.h"
#include "lib/os/file_lock.h"
#include "lib/os/own_directory.h"
#include "lib/os/process.h"
#include "lib/os/variables_file.h"
#include "lib/terminal/command.h"
#include "pipeline/graph/project.h"
#include "pipeline/views/report.h"
#include "pipeline/views/status.h"

namespace fanmill::pipeline {
namespace {

// The guardians of a killed run keep the lock until its tasks are gone.
constexpr Duration kLockPatience = Millis(300);
constexpr Duration kCleanupPatience = Seconds(30);
constexpr int64_t kRunKeptSeconds = 90L * 24 * 3600;

bool AwaitLock(int fd) {
  for (const Instant deadline = Now() + kLockPatience; !TryLock(fd); WaitFor(Millis(5))) {
    if (Now() > deadline) return false;
  }
  return true;
}

absl::Status IsRunningAt(const std::string& place) {
  return absl::InvalidArgumentError(
      absl::StrCat("the pipeline is already running (", Printable(place, kNameBytesMax),
                   "); use fanmill pipeline wait or fanmill pipeline cancel there"));
}

void DeleteOldRuns(const std::string& runs) {
  std::error_code error;
  for (std::filesystem::directory_iterator next(runs, error), end; !error && next != end;
       next.increment(error)) {
    const RunFolder run(next->path());
    if (Stamp::Of(run.path()).changed_s > time(nullptr) - kRunKeptSeconds || run.Has("batches") ||
        run.HasDriver())
      continue;
    std::filesystem::remove_all(run.path(), error);
  }
}

// Returns true if the path can be written, or created.
bool MayWrite(std::filesystem::path path) {
  while (access(path.c_str(), F_OK) != 0 && errno == ENOENT && path.has_relative_path())
    path = path.parent_path();
  return access(path.c_str(), W_OK) == 0;
}

template <typename Message>
absl::StatusOr<Message> ReadMessage(const std::string& path) {
  const absl::StatusOr<std::string> bytes = ReadWholeFile(path);
  if (!bytes.ok()) return bytes.status();
  Message message;
  if (message.ParseFromString(*bytes)) return message;
  return absl::DataLossError(PathText(path) + " is damaged; run or submit the pipeline again");
}

}  // namespace

RunFolder RunFolder::Of(const std::string& state, const std::string& file) {
  const std::string name = absl::BytesToHexString(Sha256(file).substr(0, 10));
  return RunFolder(fleet::PipelinesIn(MayWrite(state) ? state : "") + "/" + name);
}

absl::StatusOr<FileDescriptor> RunFolder::Lock() const {
  const std::string runs(FolderOf(path_));
  const bool is_new = !Has("");
  for (const std::string& folder : {std::string(FolderOf(runs)), runs, path_}) {
    if (absl::Status made = MakeOwnDirectory(folder); !made.ok()) return made;
  }
  if (is_new) DeleteOldRuns(runs);
  FileDescriptor lock(open(File("lock").c_str(), O_RDWR | O_CREAT | O_CLOEXEC, S_IRUSR | S_IWUSR));
  if (lock.get() < 0) return UnusableState(path_, errno);
  KeepFolder(path_);
  // The driver of an ended run only cancels its last batches.
  const Instant deadline = Now() + kCleanupPatience;
  for (bool is_cleaning = true; is_cleaning && Now() < deadline;) {
    is_cleaning = Has("batches") && HasEnded(ReadSummary().value_or(rows::Summary()));
    if (AwaitLock(lock.get())) return lock;
  }
  return IsRunningAt(
      absl::StrCat("host ", HostName(), ", pid ", ReadSummary().value_or(rows::Summary()).pid()));
}

bool RunFolder::HasDriver() const { return IsLocked(File("lock")); }

absl::StatusOr<rows::Summary> RunFolder::ReadSummary() const {
  return ReadMessage<rows::Summary>(File("summary"));
}

absl::Status RunFolder::WriteSummary(const rows::Summary& summary) const {
  const std::string bytes = summary.SerializeAsString();
  // The end of a run has to be durable before its batches are forgotten.
  absl::Status replaced = ReplaceFile(File("summary"), bytes,
                                      HasEnded(summary) && !summary.is_local() && Has("batches"));
  if (replaced.ok() || summary.state() != rows::Summary::STOPPED) return replaced;
  // On a full disk, the last block of the old file usually has room for the reason.
  const FileDescriptor file(open(File("summary").c_str(), O_WRONLY | O_CLOEXEC));
  const bool is_written = posix_fallocate(file.get(), 0, bytes.size()) == 0 &&
                          WriteAll(file.get(), bytes) && ftruncate(file.get(), bytes.size()) == 0;
  return is_written ? absl::OkStatus() : replaced;
}

absl::StatusOr<rows::Order> RunFolder::ReadOrder() const {
  return ReadMessage<rows::Order>(File("order"));
}

absl::Status RunFolder::SaveVariables(const std::vector<std::string>& entries) const {
  std::string text;
  for (const std::string& entry : entries) text.append(entry) += '\0';
  return WriteSecretFile(File("secrets"), text, true);
}

std::vector<std::string> RunFolder::ReadVariables() const {
  return absl::StrSplit(ReadSecretFile(File("secrets")), '\0', absl::SkipEmpty());
}

// The originals stay, so the next run repeats these steps after a kill between them.
void RunFolder::KeepReport() const {
  const absl::StatusOr<rows::Summary> summary = ReadSummary();
  const RunFolder earlier = Earlier();
  if (!summary.ok() || !HasTimes(*summary) || !MakeOwnDirectory(earlier.path()).ok()) return;
  const auto keep = [&](const char* name) {
    earlier.Remove(name);
    if (link(File(name).c_str(), earlier.File(name).c_str()) == 0) return;
    // Some file systems have no hard links.
    ReplaceFile(earlier.File(name), ReadWholeFile(File(name)).value_or(""), false).IgnoreError();
  };
  keep("summary");
  if (ReadOrder().value_or(rows::Order()).began_unix_us() == summary->began_unix_us())
    keep("order");
}

absl::Status RunFolder::Create(const char* name) const {
  const FileDescriptor file(
      open(File(name).c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, S_IRUSR | S_IWUSR));
  if (file.get() < 0) return cli::CouldNotWrite(File(name), errno);
  KeepWithFolder(File(name));
  return absl::OkStatus();
}

absl::StatusOr<FileDescriptor> LockProject(const std::string& file) {
  const std::string path = PathOfOwnFile(file, ".lock");
  const std::string folder(FolderOf(path));
  if (mkdir(folder.c_str(), ACCESSPERMS) != 0 && errno != EEXIST) return DiskError(folder, errno);
  const FileDescriptor ignore(
      open((folder + "/.gitignore").c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, DEFFILEMODE));
  if (ignore.get() >= 0) WriteAll(ignore.get(), "*\n");
  FileDescriptor lock(open(path.c_str(), O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, DEFFILEMODE));
  if (lock.get() < 0) return DiskError(path, errno);
  if (!AwaitLock(lock.get())) {
    const std::string holder = ReadWholeFile(path).value_or("");
    return IsRunningAt(holder.substr(0, holder.find('\n')));
  }
  WriteAll(lock.get(), absl::StrCat("host ", HostName(), ", pid ", getpid(), "\n"));
  return lock;
}

std::string FenceOf(const std::string& file) { return PathOfOwnFile(file, ".fence"); }

rows::Summary HeadOf(const rows::Order& order) {
  rows::Summary head;
  head.set_file(order.file());
  head.set_began_unix_us(order.began_unix_us());
  head.set_host(HostName());
  head.set_pid(getpid());
  rows::Order& asked = *head.mutable_asked();
  *asked.mutable_assignments() = order.assignments();
  *asked.mutable_remotes() = order.remotes();
  *asked.mutable_until() = order.until();
  *asked.mutable_accepted() = order.accepted();
  asked.set_keeps_temporary(order.keeps_temporary());
  return head;
}

std::unique_ptr<cli::Progress> ShowProgress(const RunFolder& folder) {
  if (!cli::ProgressFits()) return nullptr;
  return std::make_unique<cli::Progress>([&folder](int columns, int rows) {
    return ProgressRows(folder.ReadSummary().value_or(rows::Summary()), columns, rows);
  });
}

int Conclude(const rows::Summary& summary) {
  for (const std::string& line : ClosingLines(summary)) cli::Say(line);
  switch (summary.state()) {
    case rows::Summary::DONE:
      return cli::kExitOk;
    case rows::Summary::FAILED:
      return cli::kExitTaskFailed;
    case rows::Summary::CANCELLED:
      return cli::kExitCancelled;
    default:
      return cli::kExitUnable;
  }
}

}  // namespace fanmill::pipeline
