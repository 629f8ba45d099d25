// fanmill backup: copies the state of a cluster into a new folder, which appears as a whole.
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <climits>
#include <csignal>
#include <filesystem>
#include <future>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "archive/backup/contents.h"
#include "archive/backup/journal_copy.h"
#include "archive/verify/prove.h"
#include "archive/verify/row_file.h"
#include "fleet/journal_place.h"
#include "fleet/record/restored_address.h"
#include "lib/command/shell_quote.h"
#include "lib/core/count_text.h"
#include "lib/core/printable.h"
#include "lib/core/size_text.h"
#include "lib/flags/checks.h"
#include "lib/journal/disk.h"
#include "lib/journal/state_directory.h"
#include "lib/net/own_cluster.h"
#include "lib/os/process.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

namespace fs = std::filesystem;

constexpr char kPartialEnding[] = ".fanmill-partial";
constexpr auto kSignalCheckEvery = std::chrono::milliseconds(50);

struct BackupOptions {
  std::string state = OwnState();
  std::string target;
};

struct WrittenBackup {
  verify::BackupIndex index;
  verify::Proofs proofs;
};

bool HasFile(const std::string& folder, const char* name) {
  return access((fs::path(folder) / name).c_str(), F_OK) == 0;
}

// Returns the relative names of the contents. An error ends the list.
std::vector<std::string> ContentsOf(const std::string& folder, std::error_code& error) {
  std::vector<std::string> names;
  for (fs::recursive_directory_iterator entry(folder, error), end; !error && entry != end;
       entry.increment(error)) {
    std::string name = entry->path().lexically_relative(folder);
    if (backup::IsContent(name)) names.push_back(std::move(name));
  }
  std::ranges::sort(names);
  return names;
}

absl::Status CheckBackupPaths(const std::string& state, const fs::path& target, bool has_loss) {
  if (absl::Status usable = CheckNoBackup(state); !usable.ok()) return usable;
  bool is_inside = backup::IsInside(target, state);
  for (const backup::Journal& journal : backup::kJournals) {
    is_inside |= backup::IsInside(target, journal.FolderIn(state));  // It may be a link.
    if (access(journal.FileIn(state).c_str(), F_OK) == 0 || errno == EACCES) continue;
    return absl::NotFoundError(absl::StrCat(
        "there is no cluster to back up: ", journal.FileIn(state), " is missing",
        has_loss ? "" : ". Run this command on the machine of the servers, with their --state"));
  }
  const auto refuse = [&target](const char* why) {
    return absl::InvalidArgumentError(target.string() + why);
  };
  std::error_code ignored;
  if (fs::exists(fs::symlink_status(target, ignored))) {
    return refuse(" already exists; name a new folder for each backup");
  }
  if (!is_inside) return absl::OkStatus();
  return refuse(" is inside the state directory, and would be lost with it; name another folder");
}

uint64_t DiskBytesOf(const std::string& path) {
  struct stat status = {};
  return stat(path.c_str(), &status) == 0 ? static_cast<uint64_t>(status.st_blocks) * S_BLKSIZE : 0;
}

// A sink deletes results when its disk gets full, so a backup must not fill that disk.
absl::Status CheckSinkKeepsRoom(const std::string& state, const std::string& folder) {
  struct stat sink = {};
  struct stat copy = {};
  if (stat(backup::kLedger.FolderIn(state).c_str(), &sink) != 0 ||
      stat(folder.c_str(), &copy) != 0 || sink.st_dev != copy.st_dev) {
    return absl::OkStatus();
  }
  uint64_t bytes = 0;
  for (const backup::Journal& journal : backup::kJournals) {
    bytes += DiskBytesOf(journal.FileIn(state));
    std::error_code error;
    for (fs::directory_iterator segment(journal.SegmentsIn(state), error), end;
         !error && segment != end; segment.increment(error)) {
      bytes += DiskBytesOf(segment->path());
    }
  }
  const uint64_t free = DiskAt(folder).free;
  if (bytes <= free / 2) return absl::OkStatus();
  return absl::ResourceExhaustedError(absl::StrCat(
      "the backup would take ", SizeText(bytes), " of the cluster's own disk, which has only ",
      SizeText(free), " free, and a full sink deletes results; name a folder on another disk"));
}

// Returns the lock of the empty folder. A killed command may have left files there.
absl::StatusOr<FileDescriptor> ClaimPartial(const std::string& folder) {
  const bool is_new = mkdir(folder.c_str(), S_IRWXU) == 0;
  if (!is_new && (errno == ENOENT || errno == ENOTDIR)) {
    return absl::NotFoundError(absl::StrCat(
        "there is no folder ", fs::path(folder).parent_path().string(), "; create it first"));
  }
  if (!is_new && errno != EEXIST) return verify::BackupFileError("create", folder, errno);
  FileDescriptor lock(open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
  struct stat status = {};
  const bool is_open = lock.get() >= 0 && fstat(lock.get(), &status) == 0;
  const bool is_private = (status.st_mode & (S_IRWXG | S_IRWXO)) == 0;
  if (!is_open || (!is_new && (status.st_uid != geteuid() || !is_private))) {
    return absl::InvalidArgumentError(folder + " is in the way; delete it, or name another folder");
  }
  if (flock(lock.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
    return absl::UnavailableError(
        absl::StrCat("another fanmill backup is writing ", folder, "; wait until it is done"));
  }
  if (!is_private) Say("that disk ignores permissions, so other users may read the backup's key");
  std::error_code error;
  for (fs::directory_iterator entry(folder, error), end; !error && entry != end;) {
    fs::remove_all(entry->path(), error);
    if (!error) entry.increment(error);
  }
  if (error) return verify::BackupFileError("empty", folder, error.value());
  return lock;
}

absl::Status CopySmallFiles(const std::string& state, const std::string& folder) {
  for (const char* name : backup::kSmallFiles) {
    absl::Status copied = verify::ScanFile(state, name, folder).status();
    if (!copied.ok() && !absl::IsNotFound(copied)) return copied;
  }
  if (const std::string last = fleet::LastAddressIn(state); IsRestored(state) && !last.empty()) {
    absl::Status copied = ReplaceFile(fs::path(folder) / kAddressFile, last + "\n");
    if (!copied.ok()) return copied;
  }
  // Without an address, `fanmill up` cannot test whether the original runs again. A new id then
  // keeps the restored cluster away from the original's workers and jobs.
  if (!HasFile(folder, kAddressFile) && !HasFile(folder, kDoorFile))
    unlink((folder + "/id").c_str());
  return absl::OkStatus();
}

// The manifest's tokens include the numbers that an earlier restore has skipped.
absl::StatusOr<uint32_t> LastBatchIn(const std::string& folder, const verify::Proofs& proofs) {
  absl::StatusOr<verify::RowFile> manifest =
      verify::RowFile::Open(backup::kManifest.FileIn(folder), backup::kManifest.kind);
  if (!manifest.ok()) return manifest.status();
  if (absl::Status pinned = manifest->Pin(); !pinned.ok()) return pinned;
  uint32_t last = proofs.batches.empty() ? 0 : proofs.batches.back().batch;
  const auto take = [&last](const verify::Row& row) {
    pb::ManifestRecord record;
    if (!row.sound || !record.ParseFromString(std::string(row.bytes))) return;
    last = std::max(last, record.batch());
  };
  if (absl::Status read = manifest->ReadRows(take, 0); !read.ok()) return read;
  return last;
}

absl::Status WriteIndex(const std::string& folder, verify::BackupIndex& index) {
  std::error_code error;
  for (const std::string& name : ContentsOf(folder, error)) {
    absl::StatusOr<verify::BackupFile> file = verify::ScanFile(folder, name);
    if (!file.ok()) return file.status();
    index.files.push_back(*std::move(file));
  }
  if (error) return verify::BackupFileError("list", folder, error.value());
  if (absl::Status synced = backup::SyncContents(folder, index.files); !synced.ok()) return synced;
  return ReplaceFile(fs::path(folder) / kBackupIndexFile, index.Text());
}

absl::StatusOr<WrittenBackup> WriteBackup(const std::string& state, const std::string& folder) {
  if (absl::Status fits = CheckSinkKeepsRoom(state, folder); !fits.ok()) return fits;
  // An empty index marks the folder as an incomplete backup.
  absl::Status marked = ReplaceFile(fs::path(folder) / kBackupIndexFile, "", /*synced=*/false);
  if (!marked.ok()) return marked;
  for (const backup::Journal& journal : backup::kJournals) {
    const std::string role = journal.FolderIn(folder);
    if (mkdir(role.c_str(), S_IRWXU) != 0) return verify::BackupFileError("create", role, errno);
  }
  const absl::StatusOr<std::time_t> instant = backup::CopyJournals(state, folder);
  if (!instant.ok()) return instant.status();
  // In this order, the identities have no lower epochs than the journals.
  if (absl::Status copied = CopySmallFiles(state, folder); !copied.ok()) return copied;
  absl::StatusOr<verify::Proofs> proofs = verify::Prove({folder, folder, folder}, {});
  if (!proofs.ok()) return proofs.status();
  const absl::StatusOr<uint32_t> last = LastBatchIn(folder, *proofs);
  if (!last.ok()) return last.status();
  WrittenBackup written{{*instant, *last, {}}, *std::move(proofs)};
  if (absl::Status listed = WriteIndex(folder, written.index); !listed.ok()) return listed;
  return written;
}

// A try can fail after a signal, because the other thread still creates and deletes files.
void RemovePartial(const std::string& folder) {
  constexpr int kTriesMax = 10;
  std::error_code ignored;
  for (int tried = 0; tried < kTriesMax && fs::exists(folder, ignored); ++tried) {
    fs::remove_all(folder, ignored);
  }
}

int ReportBackup(const std::string& target, const WrittenBackup& written) {
  uint64_t bytes = 0;
  for (const verify::BackupFile& file : written.index.files) bytes += file.bytes;
  const bool has_key = HasFile(target, kClusterKeyFile) || HasFile(target, "kept.key");
  const std::string shown = Printable(ShellQuote(target), PATH_MAX);
  Say(absl::StrCat("saved ", CountText(written.proofs.batches.size(), "batch"), " in ", shown, " (",
                   SizeText(bytes), "); ",
                   has_key ? "it contains the cluster's key, so keep it private"
                           : "it contains no key, because the state directory has none"));
  if (written.proofs.findings.empty()) return kExitOk;
  Say(absl::StrCat(
      "the saved journals have ", CountText(written.proofs.findings.count(), "problem"),
      ", so keep your earlier backups. For the details: fanmill verify --state ", shown));
  return kExitTaskFailed;
}

int BackUp(const BackupOptions& options) {
  fs::path target = options.target;
  if (!target.has_filename()) target = target.parent_path();
  const bool has_loss = CheckNoBackup(options.state).ok() && PrintLosses(options.state);
  if (absl::Status usable = CheckBackupPaths(options.state, target, has_loss); !usable.ok()) {
    return Complain(usable);
  }
  umask(S_IRWXG | S_IRWXO);
  RaiseFileLimit();  // Each segment stays open.
  std::signal(SIGXFSZ, SIG_IGN);
  WatchSignals();
  const std::string partial = target.string() + kPartialEnding;
  const absl::StatusOr<FileDescriptor> lock = ClaimPartial(partial);
  if (!lock.ok()) return Complain(lock.status());
  // A backup of a full or read-only disk must still succeed.
  if (absl::Status known = RememberBackup(options.state, partial); !known.ok()) Complain(known);
  auto work = std::async(std::launch::async, WriteBackup, options.state, partial);
  while (work.wait_for(kSignalCheckEvery) != std::future_status::ready && SignalSeen() == 0) {
  }
  if (SignalSeen() != 0) {
    RemovePartial(partial);
    _exit(kExitSignalBase + SignalSeen());
  }
  absl::StatusOr<WrittenBackup> written = work.get();
  if (written.ok() && rename(partial.c_str(), target.c_str()) != 0) {
    written = verify::BackupFileError("create", target, errno);
  }
  if (!written.ok()) {
    RemovePartial(partial);
    return Complain(written.status());
  }
  if (absl::Status synced = SyncDirectory(target / ".."); !synced.ok()) return Complain(synced);
  const int code = ReportBackup(target, *written);
  return has_loss ? kExitTaskFailed : code;
}

}  // namespace

void AddBackup(CommandSpec& app, CommandLine& line) {
  auto options = std::make_shared<BackupOptions>();
  CommandSpec* command = app.AddSubcommand(
      "backup",
      "Copy the state of a cluster, also while it runs.\n\n"
      "The backup has the batches, results and files as of one instant, the cluster's key, the "
      "list of tickets, and the settings of fanmill up. It has no values of --secret. The command "
      "verifies the copy, and DIR appears only when it is complete. Run it on the machine of the "
      "servers.");
  command->AddOption("DIR", options->target, "folder for the backup; it must not exist yet")
      ->Required()
      ->Check(NotEmpty)
      ->ValueName("");
  Option* const state = AddStateDirectory(*command, options->state, "directory of the cluster");
  if (options->state.empty()) state->Required();
  command->footer =
      "  fanmill backup /mnt/backups/monday\n"
      "  fanmill verify --state /mnt/backups/monday\n\n"
      "Exit codes: 0 saved, 1 saved, but the journals have problems, 2 wrong usage, 5 not saved "
      "(disk full), 128+N ended by signal N.";
  command->run = [options] { return BackUp(*options); };
}

}  // namespace fanmill::cli
