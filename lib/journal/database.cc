#include "lib/journal/database.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <cerrno>

#include "absl/strings/str_cat.h"
#include "lib/core/check.h"
#include "lib/journal/disk.h"
#include "lib/os/file.h"
#include "lib/os/process.h"

namespace fanmill {
namespace {

// Whoever else uses a file keeps it for moments only: to read it, or to look what a crash left.
constexpr int kOthersPatienceMillis = 10'000;

// SQLite empties the log into the file after the commit that fills a thousand pages, with 24 bytes
// before each.
constexpr uint64_t kLogBytes = 1100 * (kDatabasePageBytes + 24);
// Large commits exceed that size. A backup lets the log grow without a limit.
constexpr uint64_t kKeptLogBytesMax = 64 << 20;
constexpr uint64_t kScarceBytes = 64 << 20;  // a disk with no more than this has better uses for it

constexpr char kCheckDisk[] = "; check that the disk works and that the file is writable";

// Before the first file is opened, for all of them.
bool Configure() {
  // Statistics of memory, which nobody reads, cost a lock that all databases share.
  sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0);
  // Room for twenty pages is touched at once otherwise, which a short run never fills.
  sqlite3_config(SQLITE_CONFIG_PAGECACHE, nullptr, 0, 0);
  return true;
}

std::string NameOf(sqlite3* database) {
  const char* name = sqlite3_db_filename(database, "main");
  return name == nullptr ? "" : name;
}

// Returns the system's error of the last disk call that failed, or 0. `file`:
// SQLITE_FCNTL_FILE_POINTER for the database itself, SQLITE_FCNTL_JOURNAL_POINTER for its log.
int SystemErrorOf(sqlite3* database, int file) {
  sqlite3_file* opened = nullptr;
  int error = 0;
  if (sqlite3_file_control(database, "main", file, &opened) != SQLITE_OK || opened == nullptr ||
      opened->pMethods == nullptr) {
    return 0;
  }
  opened->pMethods->xFileControl(opened, SQLITE_FCNTL_LAST_ERRNO, &error);
  return error;
}

// SQLite reports a full quota as a failed write, and a disk that cannot be read as a damaged file.
// Returns the system's error in these two cases, or 0.
int MisreportedError(sqlite3* database, int error) {
  for (const int file : {SQLITE_FCNTL_JOURNAL_POINTER, SQLITE_FCNTL_FILE_POINTER}) {
    const int system = SystemErrorOf(database, file);
    if (error == SQLITE_IOERR_WRITE && system == EDQUOT) return system;
    if ((error & 0xff) == SQLITE_CORRUPT && (system == EIO || system == ENXIO)) return system;
  }
  return 0;
}

absl::StatusCode CodeOf(int error, int misreported) {
  if (misreported == EDQUOT || error == SQLITE_IOERR_SHMSIZE) {
    return absl::StatusCode::kResourceExhausted;
  }
  if (misreported != 0) return absl::StatusCode::kUnavailable;
  switch (error & 0xff) {
    case SQLITE_FULL:
      return absl::StatusCode::kResourceExhausted;
    case SQLITE_CORRUPT:
    case SQLITE_NOTADB:
      return absl::StatusCode::kDataLoss;
    default:
      return absl::StatusCode::kUnavailable;
  }
}

const char* AdviceFor(int error, absl::StatusCode code) {
  if ((error & 0xff) == SQLITE_BUSY) return "; another program has locked it: stop that program";
  switch (code) {
    case absl::StatusCode::kResourceExhausted:
      return "; free some space on that disk";
    case absl::StatusCode::kDataLoss:
      return "; the file is damaged: restore a backup, or move it away and start again without its "
             "contents (a cluster then needs --accept-loss)";
    default:
      return kCheckDisk;
  }
}

bool IsNew(const std::string& file) {
  struct stat now {};
  return stat(file.c_str(), &now) != 0 || now.st_size == 0;
}

}  // namespace

absl::Status DatabaseError(sqlite3* database, std::string_view what) {
  const int error = sqlite3_extended_errcode(database);
  const int misreported = MisreportedError(database, error);
  const absl::StatusCode code = CodeOf(error, misreported);
  return absl::Status(
      code, absl::StrCat("cannot ", std::string(what), " ", NameOf(database), ": ",
                         misreported == 0 ? sqlite3_errmsg(database) : ErrorText(misreported),
                         AdviceFor(error, code)));
}

bool Statement::IsUnderstood() {
  if (statement_ != nullptr) return true;
  sqlite3_stmt* statement = nullptr;
  const int result = sqlite3_prepare_v3(database_, sql_.c_str(), -1, SQLITE_PREPARE_PERSISTENT,
                                        &statement, nullptr);
  if (result == SQLITE_OK) statement_.reset(statement);
  return result == SQLITE_OK;
}

Statement& Statement::Bind(int parameter, uint64_t value) {
  if (!IsUnderstood()) return *this;  // Step will say so
  FANMILL_CHECK(sqlite3_bind_int64(statement_.get(), parameter, static_cast<int64_t>(value)) ==
                SQLITE_OK);
  return *this;
}

Statement& Statement::Bind(int parameter, std::string_view blob) {
  if (!IsUnderstood()) return *this;
  const char* bytes = blob.empty() ? "" : blob.data();  // a null pointer would be NULL
  FANMILL_CHECK(sqlite3_bind_blob64(statement_.get(), parameter, bytes, blob.size(),
                                    SQLITE_STATIC) == SQLITE_OK);
  return *this;
}

absl::StatusOr<bool> Statement::Step() {
  if (!IsUnderstood()) return DatabaseError(database_, "use");
  const int result = sqlite3_step(statement_.get());
  if (result == SQLITE_ROW) return true;
  const absl::Status status =
      result == SQLITE_DONE ? absl::OkStatus() : DatabaseError(database_, "use");
  Reset();
  if (!status.ok()) return status;
  return false;
}

absl::Status Statement::Run() {
  const absl::StatusOr<bool> row = Step();
  FANMILL_CHECK(!row.ok() || !*row, "a statement returned an unexpected row");
  return row.status();
}

void Statement::Reset() { sqlite3_reset(statement_.get()); }

uint64_t Statement::Number(int column) const {
  return static_cast<uint64_t>(sqlite3_column_int64(statement_.get(), column));
}

std::string Statement::Blob(int column) const {
  const void* bytes = sqlite3_column_blob(statement_.get(), column);
  const auto size = static_cast<size_t>(sqlite3_column_bytes(statement_.get(), column));
  return size == 0 ? std::string() : std::string(static_cast<const char*>(bytes), size);
}

absl::StatusOr<Database> Database::OpenFile(const std::string& name, int flags,
                                            const std::string& advice) {
  [[maybe_unused]] static const bool configured = Configure();
  sqlite3* opened = nullptr;
  // Some builds of SQLite take such a name for a URI even without the flag.
  const bool looks_like_uri = (flags & SQLITE_OPEN_URI) == 0 && name.starts_with("file:");
  const std::string path = looks_like_uri ? "./" + name : name;
  const int result = sqlite3_open_v2(path.c_str(), &opened,
                                     flags | SQLITE_OPEN_NOMUTEX | SQLITE_OPEN_EXRESCODE, nullptr);
  Database database(opened);
  if (result != SQLITE_OK) {
    const int system = sqlite3_system_errno(opened);
    return absl::UnavailableError(absl::StrCat(
        "cannot open ", name, ": ", system == 0 ? sqlite3_errmsg(opened) : ErrorText(system),
        (result & 0xff) == SQLITE_IOERR ? kCheckDisk : advice));
  }
  sqlite3_busy_timeout(opened, kOthersPatienceMillis);
  return database;
}

absl::StatusOr<Database> Database::Open(const std::string& file, bool synchronous, bool alone) {
  absl::StatusOr<Database> database =
      OpenFile(file, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE,
               "; check that the directory exists, and that it and the file are writable");
  if (!database.ok()) return database;
  // WAL: one fsync for each commit, of what is new alone. What comes before it is said before: a
  // fresh file becomes a WAL with several, and one that others read with an index in shared memory.
  // The state directory's lock sees to it that nobody else writes. secure_delete would write all
  // deleted rows once more, as zeros.
  const std::string settings = absl::StrCat(
      alone ? "PRAGMA locking_mode=EXCLUSIVE;" : "",
      "PRAGMA synchronous=", synchronous ? "FULL" : "OFF", ";",
      alone ? "" : absl::StrCat("PRAGMA journal_size_limit=", kKeptLogBytesMax, ";"),
      !alone && IsNew(file) ? "PRAGMA auto_vacuum=INCREMENTAL;" : "",  // only a new file takes it
      "PRAGMA journal_mode=WAL; PRAGMA cache_size=-8192; PRAGMA secure_delete=OFF");
  if (absl::Status set = database->Run(settings); !set.ok()) return set;
  return database;
}

absl::StatusOr<Database> Database::OpenToRead(const std::string& file, bool alone) {
  const char* advice = "; check that it exists and is readable";
  if (!alone) return OpenFile(file, SQLITE_OPEN_READONLY, advice);
  std::string uri = file.starts_with("//") ? "file://" : "file:";  // The host stays empty.
  for (const char letter : file) {
    const bool means_something = letter == '?' || letter == '#' || letter == '%';
    absl::StrAppend(
        &uri, means_something ? absl::StrCat("%", absl::Hex(letter)) : std::string(1, letter));
  }
  return OpenFile(uri + "?immutable=1", SQLITE_OPEN_READONLY | SQLITE_OPEN_URI, advice);
}

// Zeros are no frames: SQLite, which finds the end of a log so, takes it for as long as before.
// Each page is written alone: after one large write all commits took 10 % longer (Linux 6.18),
// perhaps since its pages are kept as one.
void Database::LayOutLog() {
  const std::string log = sqlite3_filename_wal(sqlite3_db_filename(database_.get(), "main"));
  const FileDescriptor file(open(log.c_str(), O_WRONLY | O_CLOEXEC | O_NOFOLLOW));
  struct stat now {};
  if (file.get() < 0 || fstat(file.get(), &now) != 0) return;
  if (DiskAt(log).free <= kScarceBytes) return;
  const auto size = static_cast<uint64_t>(now.st_size);
  const std::string page(kDatabasePageBytes, '\0');
  for (uint64_t at = size; at < kLogBytes; at += page.size()) {
    if (!WriteAllAt(file.get(), page, at)) return;
  }
}

void Database::FitLog() {
  constexpr int kSmallCommitPages = 100;
  constexpr uint32_t kSmallCommits = 1000;
  const auto limit = [this](uint64_t bytes) {
    Run(absl::StrCat("PRAGMA journal_size_limit=", bytes)).IgnoreError();
  };
  int pages = 0;
  int unused = 0;
  sqlite3_db_status(database_.get(), SQLITE_DBSTATUS_CACHE_WRITE, &pages, &unused, /*resetFlg=*/1);
  if (pages > kSmallCommitPages) {
    if (std::exchange(commits_until_shrink_, kSmallCommits) == 0) limit(kKeptLogBytesMax);
  } else if (commits_until_shrink_ > 0 && --commits_until_shrink_ == 0) {
    limit(kLogBytes);
  }
}

absl::Status Database::CopyTo(const std::string& file) {
  absl::StatusOr<Database> copy =
      OpenFile(file, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, kCheckDisk);
  if (!copy.ok()) return copy.status();
  absl::Status set = copy->Run("PRAGMA journal_mode=OFF; PRAGMA synchronous=OFF");
  if (!set.ok()) return set;
  sqlite3* const target = copy->database_.get();
  if (sqlite3_backup* backup = sqlite3_backup_init(target, "main", database_.get(), "main")) {
    const int result = sqlite3_backup_step(backup, -1);
    if (sqlite3_backup_finish(backup) == SQLITE_OK && result == SQLITE_DONE) {
      return absl::OkStatus();
    }
  }
  return DatabaseError(target, absl::StrCat("copy ", NameOf(database_.get()), " to"));
}

absl::Status Database::Run(const std::string& sql) {
  if (sqlite3_exec(database_.get(), sql.c_str(), nullptr, nullptr, nullptr) == SQLITE_OK) {
    return absl::OkStatus();
  }
  return DatabaseError(database_.get(), "use");
}

}  // namespace fanmill
