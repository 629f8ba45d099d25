// ReturnedFiles: gets the files and the large values that the results of a cluster's batch refer
// to. A file that cannot be written is named on stderr and stays in the store, and the others
// follow. The store of a temporary cluster ends with the run, so its files go to a spare folder.
#ifndef FANMILL_BATCH_OUTPUT_RETURNED_FILES_H_
#define FANMILL_BATCH_OUTPUT_RETURNED_FILES_H_

#include <atomic>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "batch/output/family_files.h"
#include "lib/client/result_reader.h"
#include "lib/client/store.h"
#include "lib/remote/publisher.h"
#include "lib/terminal/exit_code.h"
#include "lib/terminal/transfer_line.h"
#include "lib/transfer/parallel.h"
#include "lib/transfer/prefetcher.h"
#include "lib/transfer/write_group.h"

namespace fanmill::cli {

class ReturnedFiles {
 public:
  using Snapshots = std::vector<pb::Snapshot>;

  ~ReturnedFiles();  // prints the command that fetches the files of the spare folder

  // Creates the folder. Without this call, no file is written, and a notice names the option.
  absl::Status OpenTarget(const std::string& folder, const pb::Spec& spec);
  // Likewise with TargetOf, if the batch returns files.
  // It records the folder in the spec, for retries and later stages.
  absl::Status WriteTo(const std::string& return_to, pb::Spec& spec);

  // Call it whenever the reading starts. A later call may name another batch of the family.
  void Begin(client::Cluster& cluster, uint32_t batch);
  // Announces a result with an attachment, so that its transfers overlap with those of others.
  absl::Status Foresee(uint64_t number, const client::Result& result);
  // Writes the files of the oldest announced result, and gives it its value.
  absl::Status Take(client::Result& result);
  // Writes the checkpoints of the tasks at these positions, or of all for null. `wants_stopped`
  // adds the files of the last stopped attempt of each task that has no other end than a cancel.
  // Returns the snapshots that it has written. It sends no request if the spec rules them out.
  // REQUIRES: Take has had all announced results.
  absl::StatusOr<Snapshots> WriteUnfinished(const RangeSet* tasks, bool wants_stopped);
  // Call it for a cancelled batch. The sink closes that before its workers save their snapshots.
  absl::Status AwaitSnapshots(uint32_t batch);
  void SayWritten(const Snapshots& written) const;
  absl::Status WriteAndReportUnfinished(const RangeSet* tasks, bool wants_stopped) {
    const absl::StatusOr<Snapshots> written = WriteUnfinished(tasks, wants_stopped);
    if (written.ok()) SayWritten(*written);
    return written.status();
  }
  // Syncs the files so far, and reports them to the sink. Returns true if none is left there. R187
  bool Report();
  bool has_set_aside() const { return !spare_folder_.empty(); }
  // `is_whole`: Take has had all results of the batch, which has ended.
  void End(bool is_whole);
  // Closes the target, and names the files that it has set aside. The destructor calls it too.
  void Close();
  // Returns the command's exit code, which would be `code` without files.
  int ExitCode(int code) const;

 private:
  // A result between Foresee and Take, or a snapshot.
  struct Arrival {
    uint64_t number;
    std::optional<pb::Attachment> attachment;  // nullopt: invalid
    std::string value = {};
    pb::FileList list = {};
    bool is_readable = false;   // It has its value and its list.
    bool is_unwritten = false;  // A part of it stays in the store.
    pb::FileList objects = {};
    std::unique_ptr<Background> publication = nullptr;
    bool is_snapshot = false;
    bool may_vanish = false;  // A loss of its bytes is no error, because the caller asks again.
    bool has_vanished = false;
  };

  absl::Status Connect(bool has_files);
  absl::Status FetchSome();
  bool HasRoomToFetch() const;
  absl::Status Fetch(Arrival& arrival, WriteGroup* group);
  absl::Status StartPublication(Arrival& arrival);
  absl::Status WriteList(Prefetcher& ahead, WriteGroup& group, Arrival& arrival);
  absl::Status Conclude(Arrival& arrival, client::Result& result);
  absl::Status Rescue(Arrival& arrival);
  absl::Status SetAside(Arrival& arrival);
  absl::Status WriteAgain(TargetFolder& target, Arrival& arrival);
  absl::StatusOr<Snapshots> ChooseSnapshots(const RangeSet* tasks, bool wants_stopped);
  bool Has(const pb::FileEntry& file) const;
  bool FindWritten(const pb::FileEntry& file, uint64_t number);
  void OnConflict(const std::string& text);
  // Prints an error that concerns only one file, and returns any other one.
  absl::Status Note(const absl::Status& status, Arrival& arrival);

  client::Cluster* cluster_ = nullptr;
  std::string folder_;
  std::string spare_folder_;
  std::optional<TargetFolder> target_;
  std::optional<FamilyFiles> family_;
  bool is_retry_ = false;
  bool has_checkpoints_ = false;
  bool returns_failed_ = false;
  bool has_driver_ = false;  // The driver of a pipeline writes the files.
  std::optional<client::Store> store_;
  std::optional<Prefetcher> ahead_;
  std::optional<TransferLine> line_;
  uint32_t batch_ = 0;
  bool is_quiet_ = false;  // The same errors were printed before.
  bool is_left_in_store_ = false;
  std::atomic<bool> has_conflict_ = false;
  bool has_failed_ = false;
  std::optional<pb::Remotes> remotes_;
  std::optional<Publisher> publisher_;
  std::deque<Arrival> arrivals_;
  size_t fetched_ = 0;  // So many of them have left `ahead_`.
};

// Returns the folder for the returned files of a new batch, or "" if it returns none.
absl::StatusOr<std::string> TargetOf(const pb::Spec& spec, const std::string& return_to);

// Returns the exit code of a command whose tasks alone would give `code`.
inline int ExitCodeWithFiles(int code, bool has_conflict, bool has_failed) {
  if (has_failed && code <= kExitTaskFailed) return kExitUnable;
  return has_conflict && code == kExitOk ? kExitTaskFailed : code;
}

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_OUTPUT_RETURNED_FILES_H_
