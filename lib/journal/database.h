// Database: the little of SQLite that a journal needs. Errors are sentences that name the file.
#ifndef FANMILL_LIB_JOURNAL_DATABASE_H_
#define FANMILL_LIB_JOURNAL_DATABASE_H_

#include <sqlite3.h>

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace fanmill {

inline constexpr uint64_t kDatabasePageBytes = 4096;  // of the system, and of each file

// A statement, prepared once and run many times. Columns and parameters count from 0 and 1, as in
// SQLite.
// Understood by SQLite when it is first used: most files need few of the statements there are.
class Statement {
 public:
  Statement& Bind(int parameter, uint64_t value);
  Statement& Bind(int parameter, std::string_view blob);  // which outlives Step
  // True: there is a row. False: it is through, and ready to be run again.
  absl::StatusOr<bool> Step();
  // Runs one that has no rows.
  absl::Status Run();
  void Reset();

  uint64_t Number(int column) const;
  std::string Blob(int column) const;

 private:
  friend class Database;
  Statement(sqlite3* database, std::string sql)
      : database_(database), sql_(std::move(sql)), statement_(nullptr, sqlite3_finalize) {}
  bool IsUnderstood();

  sqlite3* database_;
  std::string sql_;
  std::unique_ptr<sqlite3_stmt, int (*)(sqlite3_stmt*)> statement_;
};

// To be used by one thread at a time.
class Database {
 public:
  // Makes the file where it is missing. `synchronous`: whether a commit waits for the disk.
  // `alone`: nobody else can read it until it is closed, so that no commit has to ask who does.
  // Others give free pages back to the disk with incremental_vacuum, if this version created them.
  static absl::StatusOr<Database> Open(const std::string& file, bool synchronous,
                                       bool alone = false);
  // Writes nothing into the file. `alone`: nobody else has it open, and it was closed in order (it
  // has no -wal), so that nothing beside it is needed; else SQLite may have to make a -shm there.
  static absl::StatusOr<Database> OpenToRead(const std::string& file, bool alone);

  // Gives the log beside the file all the room that it will ever need, if the disk has it. Else it
  // grows with each commit until the first checkpoint, and the disk has to write down its size as
  // well.
  void LayOutLog();

  // Call this after each commit. It lets the log shrink to that size while the commits are small.
  void FitLog();

  // Writes all pages into a new file, as an open transaction sees them. The copy is not synced.
  absl::Status CopyTo(const std::string& file);

  absl::Status Run(const std::string& sql);
  Statement Prepare(std::string sql) const { return Statement(database_.get(), std::move(sql)); }

 private:
  explicit Database(sqlite3* database) : database_(database, sqlite3_close) {}
  static absl::StatusOr<Database> OpenFile(const std::string& name, int flags,
                                           const std::string& advice);

  std::unique_ptr<sqlite3, int (*)(sqlite3*)> database_;
  uint32_t commits_until_shrink_ = 1;
};

// kResourceExhausted: the disk or a quota is full, and what was to be written is not. kDataLoss:
// the file is damaged. kUnavailable: the disk fails, or the file is somebody else's.
absl::Status DatabaseError(sqlite3* database, std::string_view what);

}  // namespace fanmill

#endif  // FANMILL_LIB_JOURNAL_DATABASE_H_
