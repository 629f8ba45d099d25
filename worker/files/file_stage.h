// FileStage: stands between the session and the executor. It holds a task back until its files are
// in place, and takes the returned files after it. It holds the end of a stopped attempt back until
// its output is saved. All slow work runs in jobs. R181, R183, R292
#ifndef FANMILL_WORKER_FILES_FILE_STAGE_H_
#define FANMILL_WORKER_FILES_FILE_STAGE_H_

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "lib/files/slow_uploads.h"
#include "lib/os/local_peer.h"
#include "worker/exec/executor.h"
#include "worker/files/confinement.h"
#include "worker/files/jobs.h"
#include "worker/files/output_saver.h"
#include "worker/files/staged_run.h"
#include "worker/files/unconfirmed_ends.h"
#include "worker/files/upload_limit.h"

namespace fanmill {

class FileStage final : public LocalPeer {
 public:
  // All references outlive it. `host` is as in ExecutorOptions.
  FileStage(Executor& executor, FileSupply& supply, WorkRoot& root, std::string host,
            uint32_t slots, Confinement confinement = {});
  ~FileStage() override;

  bool Deliver(Message message) override;
  int event_fd() const override { return executor_.event_fd(); }
  void Collect(std::vector<Message>& messages) override;

  // Call it before the first task.
  void set_fates(ResultFates fates) { fates_ = std::move(fates); }
  // Call it when the session may have dropped a chunk or heard of a cancel.
  void SettleEnds() { ends_.Settle(fates_); }
  // Deletes the folders of the batches that the session no longer has.
  void KeepOnly(absl::FunctionRef<bool(uint32_t batch)> is_live);
  // Returns the batches that wait for an object store, with the reasons. R224
  std::map<uint32_t, std::string> Stalls(Instant now) const;
  SlowUploads Uploads(Instant now);

 private:
  struct Batch {
    explicit Batch(uint32_t uploads_min) : uploads(uploads_min) {}

    UploadLimit uploads;
    std::shared_ptr<const pb::Spec> spec;
    std::shared_ptr<BatchFiles> files = std::make_shared<BatchFiles>();
    std::map<uint32_t, std::shared_ptr<ScratchFolder>> folders;  // by slot
  };
  struct Slot {
    const TaskToRun& TaskOf(const TaskOutcome& outcome) const;
    RunTasks WorkOf(const TaskOutcome& outcome) const;

    uint32_t batch = 0;  // of its last tasks with a process
    std::shared_ptr<const pb::Spec> spec;
    std::vector<TaskToRun> tasks;         // Their payloads and attachments are not valid.
    std::shared_ptr<StagedRun> run = {};  // null: its tasks need no preparation
    bool is_prepared = false;
    bool saves_stopped = false;
  };
  struct Hint {
    uint32_t batch;
    std::string attachment;
    uint64_t weighing = 0;  // the handle of the transfer that finds the weight; 0: none has started
    uint64_t weight = 0;    // as in WeighInputs; 0: unknown
  };
  struct Transfer {  // an upload, or a fetch ahead
    uint32_t batch;
    bool is_ahead;
    uint64_t bytes = 0;  // for the sink
    Instant began{};
    uint64_t weight = 0;  // of a small fetch
    std::shared_ptr<std::atomic<uint64_t>> sent = std::make_shared<std::atomic<uint64_t>>(0);
    std::shared_ptr<std::atomic<bool>> is_stopped = std::make_shared<std::atomic<bool>>(false);
  };
  using Step = std::function<void(std::vector<Message>&)>;

  // These run on the loop's thread.
  bool OnRun(RunTasks work);
  void OnStop(uint32_t batch);
  void Forward(StagedRun& run, RunTasks work);
  void Finish(StagedRun::End end, std::vector<Message>& messages);
  void SaveStoppedAndPassOn(StagedRun::End end, std::vector<Message>& messages);
  bool StartSavingStopped(const StagedRun::End& end, const TaskOutcome& outcome);
  void PassOn(TasksRan ran, std::vector<Message>& messages);
  void StartUpload(uint32_t batch, std::shared_ptr<Returned> returned, TaskOutcome& outcome);
  void OnUploadEnded(const Transfer& upload);
  void FetchSmallInputs();
  void FetchAheadIfIdle();
  void StartWeighing(Hint& hint);
  void StartFetch(Hint hint, uint64_t weight);
  // Runs `work` as a job, and then its step on the loop's thread. Returns false without a thread.
  bool StartTransfer(uint64_t handle, Transfer transfer,
                     const std::function<Step(const Errand&)>& work);
  void ReportStopped(std::vector<Message>& messages);
  Batch& BatchOf(uint32_t number, const std::shared_ptr<const pb::Spec>& spec);
  WorkRoot& RootOf(const pb::Spec& spec);

  // These run in jobs.
  void Drive(const std::shared_ptr<StagedRun>& run);
  void Post(Step step);

  Executor& executor_;
  const StagedRun::Tools tools_;
  const Confinement confinement_;
  std::map<std::string, WorkRoot> confined_roots_;  // by owner
  std::map<uint32_t, Batch> batches_;
  std::vector<Slot> slots_;
  std::deque<Hint> hints_;
  std::map<uint64_t, Transfer> transfers_;    // by handle
  std::vector<TasksStopped> stopped_;         // of the executor; they wait for the batch's slots
  uint64_t last_handle_ = uint64_t{1} << 63;  // The handles of outputs count from 1.
  std::atomic<uint64_t> uploaded_bytes_{0};
  std::map<uint32_t, Instant> slow_until_;  // by batch
  bool is_in_use_ = false;                  // A task has had files or a process.
  OutputSaver outputs_{executor_, tools_.supply, tools_.root};
  ResultFates fates_;
  UnconfirmedEnds ends_{executor_, outputs_, jobs_, [this](const std::function<void()>& step) {
                          Post([step](auto&) { step(); });
                        }};
  std::mutex mutex_;  // guards the steps
  std::vector<Step> steps_;
  Jobs jobs_;  // It ends first.
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_FILES_FILE_STAGE_H_
