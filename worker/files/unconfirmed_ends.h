// UnconfirmedEnds: keeps the output and the returned files of attempts that have ended by
// themselves, until the sink has their results. If a cancel overtakes a result, it saves them as
// for a stopped attempt. R292
#ifndef FANMILL_WORKER_FILES_UNCONFIRMED_ENDS_H_
#define FANMILL_WORKER_FILES_UNCONFIRMED_ENDS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "worker/files/jobs.h"
#include "worker/files/output_saver.h"

namespace fanmill {

// The session answers these questions about the results that it has got.
struct ResultFates {
  std::function<bool(uint64_t chunk)> is_held;
  std::function<bool(uint32_t batch, uint64_t chunk, uint32_t index)> is_cancelled;
};

// All methods run on the loop's thread.
class UnconfirmedEnds {
 public:
  // Any thread may call it. It runs the step on the loop's thread.
  using Post = std::function<void(std::function<void()> step)>;

  // The references outlive it, except `jobs`, which ends first.
  UnconfirmedEnds(Executor& executor, OutputSaver& outputs, Jobs& jobs, Post post)
      : executor_(executor), outputs_(outputs), jobs_(jobs), post_(std::move(post)) {}
  ~UnconfirmedEnds();

  // `work` has only this task.
  void Add(RunTasks work, TaskOutcome outcome);
  // The host keeps these files if a cancel has overtaken their upload.
  void OnUploaded(uint64_t chunk, uint32_t index, std::shared_ptr<Returned> returned);
  // Returns true if the output is still needed. It then passes the message on later.
  bool Delays(const OutputDone& done);
  void Settle(const ResultFates& fates);
  // Batch 0 stands for all.
  bool IsSaving(uint32_t batch) const {
    return batch == 0 ? !saving_.empty() : saving_.contains(batch);
  }

 private:
  struct End {
    RunTasks work;
    TaskOutcome outcome;
    std::shared_ptr<Returned> returned = {};
  };

  // This one runs in a job.
  void Save(const std::vector<End>& ends);
  void StartSaving(std::vector<End> ends);
  void ReleaseSpills(const TaskOutcome& outcome);

  Executor& executor_;
  OutputSaver& outputs_;
  Jobs& jobs_;
  const Post post_;
  std::map<uint64_t, std::vector<End>> ends_;  // by chunk, in the order of their ends
  std::map<uint64_t, bool> spills_;            // true: the session no longer needs it
  std::multiset<uint32_t> saving_;             // the batch of each job
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_FILES_UNCONFIRMED_ENDS_H_
