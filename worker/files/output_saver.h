// OutputSaver: saves the output of attempts that may never have a result. It sends all of a stopped
// attempt, and now and then the end of a running one, in case its worker dies. R292
#ifndef FANMILL_WORKER_FILES_OUTPUT_SAVER_H_
#define FANMILL_WORKER_FILES_OUTPUT_SAVER_H_

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <map>
#include <mutex>
#include <set>
#include <tuple>

#include "worker/exec/executor.h"
#include "worker/files/file_supply.h"
#include "worker/files/jobs.h"

namespace fanmill {

// The receipt of a cancel waits for the outputs, which a full link could delay for hours.
inline constexpr Duration kUploadAfterCancelMax = Seconds(10);

inline bool HasOutput(const TaskOutcome& outcome) {
  return !outcome.out.empty() || !outcome.err.empty() || outcome.out_spill.handle != 0 ||
         outcome.err_spill.handle != 0;
}

class OutputSaver {
 public:
  // The references outlive it.
  OutputSaver(Executor& executor, FileSupply& supply, WorkRoot& root)
      : executor_(executor), supply_(supply), root_(root) {}
  ~OutputSaver();

  // Call it from one thread, for each RunTasks with a process.
  void OnRun();
  // `work` has only the stopped task. `returned` may be null. The host keeps what the sink does not
  // take by the deadline. AlreadyExists: the sink has a result instead. Any thread may call it.
  absl::Status SaveStopped(const RunTasks& work, const TaskOutcome& outcome, Returned* returned,
                           Instant deadline);
  // Puts the output among the kept files of the attempt. R291
  void Keep(const RunTasks& work, const TaskOutcome& outcome);
  // Ends the present uploads and all later ones.
  void GiveUp() { is_over_ = true; }

 private:
  using Key = std::tuple<uint32_t, uint64_t, uint64_t>;  // the batch, the task and the chunk
  struct Watched {
    TaskToRun task;
    Instant seen;
    Instant due;
    uint64_t saved_bytes = 0;
    uint64_t sequence = 0;
  };

  TransferWatch Patience(Duration silence_max) const;
  void Serve();
  void SaveDue();
  void SaveEnd(uint32_t slot, const Key& key, Watched& watched);

  Executor& executor_;
  FileSupply& supply_;
  WorkRoot& root_;
  std::atomic<bool> has_thread_{false};
  std::atomic<bool> has_news_{false};
  std::atomic<bool> is_over_{false};
  std::map<Key, Watched> watched_;  // Only the thread uses it.
  std::mutex mutex_;
  std::condition_variable ended_;
  std::set<Key> stopped_;  // lately
  Jobs thread_;            // It ends first.
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_FILES_OUTPUT_SAVER_H_
