#include "cli/local/kept_run.h"

#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <system_error>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "cli/local/run_facts.h"
#include "cli/local/run_progress.h"
#include "lib/journal/disk.h"
#include "lib/os/cleaner.h"
#include "lib/os/clock.h"
#include "lib/os/own_directory.h"
#include "lib/os/process.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

namespace fs = std::filesystem;

constexpr char kToldFile[] = "told-of-loss";
constexpr int kTriesMax = 100;  // others make theirs in the same moment
// How long a run that was killed may need to end what it had started: while the process that was
// started lives, which may as well mean that nobody killed anything, and without it.
constexpr Duration kEndWait = Seconds(1);
constexpr Duration kGuardiansWait = Seconds(5);

std::string FolderOf(const std::string& state) { return state + "/run"; }

// Of the process that was started; it outlives all others of a run, unless it was killed.
pid_t HolderOf(const std::string& path) {
  std::ifstream lock(path + "/lock");
  pid_t holder = 0;
  lock >> holder;
  return holder;
}

// False: somebody holds it still.
bool AwaitGuardians(const std::string& path) {
  const Instant begun = Now();
  while (StateDirectory::IsHeld(path)) {
    const pid_t holder = HolderOf(path);
    const bool lives = holder > 0 && (kill(holder, 0) == 0 || errno == EPERM);
    if (Now() - begun >= (lives ? kEndWait : kGuardiansWait)) return false;
    WaitFor(Millis(10));
  }
  return true;
}

// What is held was opened meanwhile by somebody else.
bool RemoveUnlessHeld(const std::string& path) {
  if (StateDirectory::IsHeld(path)) return false;
  std::error_code error;
  fs::remove_all(path, error);
  return !error;
}

// A new run writes its pid only when it holds the lock, so a lock file without one proves nothing.
// The pid is read twice, because a run may end meanwhile and a new one take its number.
bool DiedBeforeItBegan(const std::string& path) {
  std::error_code error;
  if (fs::exists(path + "/" + kRunFactsFile, error)) return false;
  const pid_t holder = HolderOf(path);
  return holder > 0 && !StateDirectory::IsHeld(path) && HolderOf(path) == holder;
}

bool IsOld(const std::string& path) {
  std::error_code error;
  const fs::file_time_type changed = fs::last_write_time(path, error);
  return !error && fs::file_time_type::clock::now() - changed > kKeptRunsFor;
}

absl::Status SyncAbove(const std::string& state) {
  if (absl::Status synced = SyncDirectory(FolderOf(state)); !synced.ok()) return synced;
  if (absl::Status synced = SyncDirectory(state); !synced.ok()) return synced;
  return SyncDirectory(fs::absolute(state).parent_path().string());
}

}  // namespace

std::string KeptRun::PathOf(const std::string& state, uint64_t number) {
  return absl::StrCat(FolderOf(state), "/", number);
}

std::vector<uint64_t> KeptRun::Numbers(const std::string& state) {
  std::vector<uint64_t> numbers;
  std::error_code error;
  for (fs::directory_iterator entry(FolderOf(state), error), end; !error && entry != end;
       entry.increment(error)) {
    uint64_t number = 0;
    if (absl::SimpleAtoi(entry->path().filename().string(), &number) && number > 0) {
      numbers.push_back(number);
    }
  }
  std::sort(numbers.begin(), numbers.end());
  return numbers;
}

absl::StatusOr<KeptRun> KeptRun::Make(const std::string& state, Durability durability,
                                      uint64_t from) {
  const absl::Status own = MakeOwnDirectory(FolderOf(state), MadeFor::kFanmill);
  if (!own.ok()) return own;
  Prune(state);
  if (const uint64_t free = DiskAt(FolderOf(state)).free; free < kKeptFreeBytesMin) {
    return absl::UnavailableError(absl::StrCat("only ", free >> 20, " MiB free in ",
                                               FolderOf(state), " (a run needs ",
                                               kKeptFreeBytesMin >> 20, " MiB)"));
  }
  const std::vector<uint64_t> there = Numbers(state);
  uint64_t number = there.empty() ? from : std::max(from, there.back() + 1);
  for (int tries = 0; tries < kTriesMax; ++tries, ++number) {
    const std::string path = PathOf(state, number);
    if (mkdir(path.c_str(), 0700) != 0) {
      if (errno == EEXIST) continue;
      return absl::UnavailableError(absl::StrCat("cannot create ", path, ": ", ErrorText(errno)));
    }
    auto directory = StateDirectory::Open(path, durability == Durability::kFull);
    if (!directory.ok()) {
      std::error_code error;
      fs::remove_all(path, error);
      return directory.status();
    }
    KeepFolder(path);
    KeptRun made(number, *std::move(directory));
    if (durability != Durability::kFull) return made;
    if (absl::Status synced = SyncAbove(state); !synced.ok()) return synced;
    return made;
  }
  return absl::UnavailableError(absl::StrCat("cannot find a free run number in ", FolderOf(state)));
}

absl::StatusOr<KeptRun> KeptRun::TakeUp(const std::string& state, uint64_t number) {
  const std::string path = PathOf(state, number);
  std::error_code error;
  if (!fs::exists(path, error)) {
    return absl::NotFoundError(absl::StrCat("no run ", number, " in ", FolderOf(state),
                                            "; to see the runs: fanmill continue --list"));
  }
  const absl::Status own = CheckOwnDirectory(FolderOf(state), MadeFor::kFanmill);
  if (!own.ok()) return own;
  if (!AwaitGuardians(path)) {
    return absl::FailedPreconditionError(
        absl::StrCat("run ", number, " is still running (process ", HolderOf(path), ")"));
  }
  if (!fs::exists(path, error)) {
    return absl::NotFoundError(
        absl::StrCat("run ", number, " has just finished; nothing to resume"));
  }
  auto directory = StateDirectory::Open(path);
  if (!directory.ok()) return directory.status();
  KeepFolder(path);
  return KeptRun(number, *std::move(directory));
}

std::string KeptRun::ProgressName(uint32_t round) { return absl::StrCat("progress-", round); }

std::string KeptRun::FailedOf(uint32_t round) const { return File(absl::StrCat("failed-", round)); }

bool KeptRun::Begun() const { return fs::exists(File(kRunFactsFile)); }

uint64_t KeptRun::BytesOf(const std::string& path) {
  struct stat file = {};  // segments have holes
  if (lstat(path.c_str(), &file) != 0) return 0;
  uint64_t bytes = static_cast<uint64_t>(file.st_blocks) * 512;
  if (!S_ISDIR(file.st_mode)) return bytes;
  std::error_code error;
  for (fs::directory_iterator entry(path, error), end; !error && entry != end;
       entry.increment(error)) {
    bytes += BytesOf(entry->path());
  }
  return bytes;
}

uint64_t KeptRun::FreeBytes() const { return DiskAt(path()).free; }

void KeptRun::TellOfLoss() const { std::ofstream(File(kToldFile)) << "its tasks are lost\n"; }

bool KeptRun::ToldOfLoss() const {
  std::error_code error;
  return fs::exists(File(kToldFile), error);
}

// In an order in which it is as lost as before until all is gone, should this be cut short.
void KeptRun::ForgetTasks(uint32_t round) const {
  std::error_code error;
  for (const std::string journal : {"ledger.db", "manifest.db"}) {
    for (const char* part : {"", "-wal", "-shm", "-large", "-last"}) {
      fs::remove_all(File(journal + part), error);
    }
  }
  for (const std::string& file : {FailedOf(round), ProgressOf(round), File(kToldFile)}) {
    fs::remove(file, error);
  }
}

void KeptRun::Remove() {
  std::error_code error;
  fs::remove_all(path(), error);
}

void KeptRun::Prune(const std::string& state) {
  std::vector<uint64_t> numbers = Numbers(state);
  std::erase_if(numbers, [&state](uint64_t number) {
    const std::string path = PathOf(state, number);
    return DiedBeforeItBegan(path) && RemoveUnlessHeld(path);
  });
  size_t left = numbers.size();
  for (const uint64_t number : numbers) {
    if (left <= kKeptRunsMin) return;
    const std::string path = PathOf(state, number);
    if ((left <= kKeptRunsMax && !IsOld(path)) || StateDirectory::IsHeld(path)) continue;
    const auto progress = ProgressFile::Open(path + "/" + ProgressName(1), false);
    if (!RemoveUnlessHeld(path)) continue;
    --left;
    if (progress.ok() && progress->last().done > 0 && !progress->last().over()) {
      Say(absl::StrCat("deleted the unfinished run ", number, ", because ", left,
                       " other runs are stored; to keep a run, give it its own --state"));
    }
  }
}

}  // namespace fanmill::cli
