// Checkpointer: gives one attempt the files of the one before, and saves its own on a thread. It
// copies each consistent set while that is cheap, and uploads the newest one at intervals and at
// the end. R294
#ifndef FANMILL_WORKER_FILES_CHECKPOINTER_H_
#define FANMILL_WORKER_FILES_CHECKPOINTER_H_

#include <atomic>
#include <condition_variable>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "lib/files/settling.h"
#include "worker/files/checkpoint_folder.h"
#include "worker/files/jobs.h"

namespace fanmill {

class Checkpointer {
 public:
  // Any thread may call these.
  struct Attempt {
    std::function<bool()> is_whole;    // as in RunningAttempt
    std::function<bool()> is_stopped;  // by a cancel or a kill
    std::function<void()> stop;
  };

  // The references outlive it. REQUIRES: the work has one task, and its spec has checkpoints.
  Checkpointer(FileSupply& supply, WorkRoot& root, const RunTasks& work, Attempt attempt);
  ~Checkpointer() { EndThread(true); }

  // Puts the last checkpoint into the folder, and begins to watch it. The errors are as in
  // FileSupply. REQUIRES: the folder has the sent files.
  absl::Status Begin(const Errand& errand, const std::string& folder);
  // Saves what an attempt without success leaves. `outcome` is null after a plain success. Returns
  // a note for the task's stderr, or "".
  std::string End(const TaskOutcome* outcome);
  // Returns the patterns that a success adds to those of --return.
  std::vector<PathPattern> ToReturn() const;
  // Returns the stamps of the files that the saved checkpoint has. REQUIRES: End has returned.
  CheckpointFolder::Stamps Saved() const {
    return is_saved_ && trouble_.empty() ? captured_ : CheckpointFolder::Stamps();
  }

 private:
  void Watch();
  // Returns the time of the next look.
  Instant Look();
  absl::Status Capture(const CheckpointFolder::Stamps& listed, const TransferWatch& watch);
  // Returns why the attempt may not have finished its last write, or "".
  std::string WhyUnfinished(const CheckpointFolder::Stamps& listed,
                            const TaskOutcome& outcome) const;
  void NoteOpenFile(const std::vector<Settling::Sight>& sights);
  void Save();
  // Leaves out the logs and the folders.
  CheckpointFolder::Stamps StateIn(CheckpointFolder::Stamps stamps) const;
  void OnTrouble(const absl::Status& why);
  void EndThread(bool gives_up);

  FileSupply& supply_;
  WorkRoot& root_;
  const RunTasks& work_;
  const Attempt attempt_;
  const Duration every_;
  pb::Snapshot snapshot_;  // with the sequence of the last one
  std::optional<CheckpointFolder> folder_;
  std::optional<Settling> settling_;
  Instant began_{};
  Instant looked_{};
  Instant open_since_ = kNever;  // Since then, an open file has delayed each set.
  CheckpointFolder::Stamps restored_;
  CheckpointFolder::Stamps settled_;  // at the last look, if the files had rested
  CheckpointFolder::Stamps captured_;
  FileSet copies_;  // the newest of each file
  FileSet newest_;  // the last consistent set
  bool is_saved_ = true;
  Instant capture_from_{};
  Instant save_from_{};
  std::string trouble_;
  std::string notice_;

  std::mutex mutex_;
  std::condition_variable ended_;
  std::atomic<bool> has_ended_{false};
  std::atomic<bool> gives_up_{false};
  std::atomic<bool> is_cancelled_{false};
  std::optional<Jobs> thread_;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_FILES_CHECKPOINTER_H_
