// StagedRun: one RunTasks that needs files, from their arrival until its slot is clean again. A job
// calls Prepare, passes the result to the executor, and calls Conclude, which waits for the end.
// R181
#ifndef FANMILL_WORKER_FILES_STAGED_RUN_H_
#define FANMILL_WORKER_FILES_STAGED_RUN_H_

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "lib/core/handlers.h"
#include "lib/core/local.h"
#include "worker/exec/executor.h"
#include "worker/files/checkpointer.h"
#include "worker/files/feed.h"
#include "worker/files/file_supply.h"
#include "worker/files/scratch_folder.h"
#include "worker/files/store_outage.h"
#include "worker/tool/slot_codes.h"

namespace fanmill {

class BatchSoftware;

// What the slots of a worker share in one batch.
struct BatchFiles {
  std::timed_mutex mutex;  // One slot fetches the software and the common files for all.
  std::shared_ptr<const Furnishing> common;  // null: not found yet
  std::shared_ptr<BatchSoftware> software;
  std::atomic<bool> has_upload_room{true};  // No task starts without it. R183
  std::condition_variable_any upload_ended;
  std::atomic<Instant> stalled_until{};  // An upload has long been waiting for space. R188
  StoreOutage outage;
};

class StagedRun {
 public:
  struct Tools {
    FileSupply& supply;
    WorkRoot& root;
    std::string host;    // as in ExecutorOptions
    Executor& executor;  // only to inspect attempts
    std::function<void(const StopAttempt&)> stop;
  };
  struct End {
    TasksRan ran;
    std::shared_ptr<Returned> returned = {};  // of its only outcome; null: nothing
  };

  StagedRun(const Tools& tools, RunTasks work, std::shared_ptr<BatchFiles> batch,
            std::shared_ptr<ScratchFolder> folder)
      : tools_(tools),
        work_(std::move(work)),
        batch_(std::move(batch)),
        folder_(std::move(folder)) {}

  absl::StatusOr<RunTasks> Prepare();
  // `pass_on` gets the reports of a tool that precede the last one.
  End Conclude(absl::FunctionRef<void(TasksRan)> pass_on);
  // Returns the end of tasks that cannot start. kCancelled gives them back, and kOutOfRange also
  // asks for one task at a time.
  TasksRan Refusal(const absl::Status& why) const;

  // Other threads call the rest.
  const RunTasks& work() const { return work_; }
  void Stop() { is_stopped_ = true; }  // The tasks do not start, if they have not yet.
  bool is_stopped() const { return is_stopped_; }
  // Adds the wait and the bytes, once. REQUIRES: Prepare has returned.
  void AddWait(TasksRan& ran);
  void OnRan(TasksRan ran);

 private:
  absl::Status OnNews(const TransferNews& news);
  absl::Status AwaitUploads();
  absl::Status ExpandPatterns();
  // The result has no lock if the tasks were stopped meanwhile.
  std::unique_lock<std::timed_mutex> LockBatch();
  absl::Status AwaitSoftware(const Errand& errand);
  absl::Status Gather(const Errand& errand);
  absl::Status Furnish(const Errand& errand);
  absl::StatusOr<std::shared_ptr<const Furnishing>> CommonFiles(const Errand& errand);
  absl::Status OpenFeed();
  absl::Status Confine();
  absl::Status BeginCheckpoints(const Errand& errand);
  void EndCheckpoints(TasksRan& ran);
  ScratchFolder::Keeping KeepingOfWork() const;
  void NoteKept(TasksRan& ran);
  std::string AdviceToFetch() const;
  RunTasks WorkInPlace();
  TasksRan AwaitEnd(absl::FunctionRef<void(TasksRan)> pass_on);
  // Only part 0 of a gang returns files. R283
  bool MayReturn() const { return work_.place == nullptr || work_.tasks.front().task == 0; }
  // The tasks of a tool that returns nothing share their folder, and travel in groups. R184
  bool ClearsFolder() const {
    return !IsTool(work_.spec->handler()) || SeparatesTasks(work_.spec->files());
  }
  bool HasFolder() const {
    return work_.spec->files().scratch() || work_.spec->files().has_common();
  }

  const Tools& tools_;
  const RunTasks work_;
  const std::shared_ptr<BatchFiles> batch_;
  const std::shared_ptr<ScratchFolder> folder_;
  std::atomic<bool> is_stopped_{false};
  const TransferWatch watch_ = [this](const TransferNews& news) { return OnNews(news); };
  TaskFiles files_;
  ReturnPatterns patterns_;
  std::optional<Feed> feed_;
  std::optional<Checkpointer> checkpointer_;
  std::shared_ptr<const Activation> software_;
  std::vector<std::string> trees_;          // of the software
  std::shared_ptr<const Ruleset> ruleset_;  // null: the tasks are not confined
  std::string software_notice_;
  Duration waited_{0};
  Duration software_wait_{0};
  pb::FileBytes bytes_;

  std::mutex mutex_;
  std::condition_variable reported_;
  FileDescriptor stdin_;
  std::atomic<bool> has_ended_{false};
  std::vector<TasksRan> reports_;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_FILES_STAGED_RUN_H_
