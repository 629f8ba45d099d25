// EmbeddedCluster: a whole cluster in one process, for one machine: the four nodes that the
// executables have, together on one thread. What it holds is in memory, and in unnamed files of one
// directory; or, with a state, in journals that a later one goes on with. The controller's book is
// in memory even then: all that a run wishes for is its end.
#ifndef FANMILL_CLI_LOCAL_EMBEDDED_CLUSTER_H_
#define FANMILL_CLI_LOCAL_EMBEDDED_CLUSTER_H_

#include <sys/eventfd.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "lib/client/batch_terms.h"
#include "lib/client/options.h"
#include "lib/core/node.h"
#include "lib/core/resources.h"
#include "lib/journal/row_store.h"
#include "lib/net/hub.h"
#include "lib/os/file.h"
#include "lib/os/local_peer.h"
#include "lib/os/person.h"
#include "worker/exec/executor.h"
#include "worker/files/file_stage.h"
#include "worker/process/slot_table.h"

namespace fanmill {

class Controller;
class Dispatcher;
class Ledger;

// Where ventilator and sink write down what they know.
struct EmbeddedState {
  std::string directory;
  uint64_t id = 0;     // of the directory
  uint64_t epoch = 0;  // how often it was opened
  Durability durability = Durability::kOs;
};
inline constexpr char kManifest[] = "manifest";  // the ventilator's journal in there
inline constexpr char kLedger[] = "ledger";      // the sink's
std::string JournalIn(const std::string& directory, const char* what);

struct EmbeddedOptions {
  std::optional<EmbeddedState> state = {};  // none: nothing can be gone on with
  ExecutorOptions executor;                 // its spill_dir takes results too
  FileSupply* supply = nullptr;             // with `root`; null: no batch has files
  WorkRoot* root = nullptr;
  client::BatchTerms new_terms = {};  // They replace those of the stored batches.
  Resources resources = {};           // that the worker offers
  uint64_t pid = 0;                   // who hears signals, for people
  // That nobody has read yet, on disk: with more no task is handed out. With a state, results of
  // those that run are taken all the same, as far as the disk has room.
  uint64_t results_bytes_max = uint64_t{4} << 30;
  // Beside these: results that were read stay, up to so many bytes, for who reads them again. With
  // a state alone.
  uint64_t read_bytes_kept = 0;
  Duration start_gap{0};  // least time between the starts of two tasks
  // Of results that wait for the sink: above it no task begins.
  uint64_t spool_bytes_max = UINT64_MAX;
  std::function<void()> on_worker_left = {};                 // on a thread of the cluster
  std::function<void(const absl::Status&)> on_trouble = {};  // likewise: results cannot be kept
  // Likewise, with a state: it waits for room on the disk, or has lost something.
  std::function<void(const absl::Status&)> on_notice = {};
  // Likewise: the state cannot be relied on. Must not return.
  std::function<void(const absl::Status&)> on_failure = {};
};

class EmbeddedCluster {
 public:
  // Makes one with as many slots as the table has. It goes on until the process ends, and the table
  // with it: what it keeps on disk is whole at any time, and its guardians end what runs.
  static absl::StatusOr<EmbeddedCluster*> Start(const EmbeddedOptions& options, SlotTable& table);
  // From now on tasks run, also those of a batch that was there. Once.
  void StartWorker();
  ~EmbeddedCluster() = delete;

  // How a client in this process reaches it.
  client::Options ForClients();
  // The worker ends what runs, begins nothing more, and leaves.
  void DrainWorker() {
    if (!is_draining_.exchange(true)) eventfd_write(stops_.get(), 1);  // A second stop would kill.
  }
  // It kills what runs, and does not wait for who reads lines that are not printed yet.
  void KillWorker() {
    executor_->AbandonLines();
    eventfd_write(stops_.get(), 2);
  }
  // Until what tasks wrote themselves (TaskOutput::kLines) is printed.
  void AwaitLines() { executor_->AwaitLines(); }
  uint32_t running() const { return running_; }  // tasks, now
  Duration longest_running() const;              // of these, for how long the oldest has run
  uint64_t epoch() const;                        // of its ventilator

 private:
  EmbeddedCluster(const EmbeddedOptions& options, SlotTable& table);
  [[noreturn]] void Run();
  void AddWorker();
  int TakeStops() const;
  // REQUIRES: there is a state.
  std::unique_ptr<LocalPeer> OpenJournal(const char* what, uint64_t bytes_max) const;
  std::unique_ptr<LocalPeer> OpenManifest() const;
  std::unique_ptr<LocalPeer> OpenLedger() const;
  std::unique_ptr<Controller> MakeController() const;
  std::unique_ptr<Dispatcher> MakeVentilator(LocalPeer& journal) const;
  std::unique_ptr<Ledger> MakeSink(LocalPeer& journal) const;
  void OnEnd(int exit_code, std::unique_ptr<LocalPeer>& journal) const;
  template <class Options>
  Options Introduced() const;

  const EmbeddedOptions options_;
  SlotTable& table_;
  Hub hub_;
  std::optional<Executor> executor_;  // before there is a worker
  std::optional<FileStage> stage_;
  std::atomic<uint32_t> running_{0};
  std::atomic<Instant> oldest_start_{kNever};  // of a task that runs
  // Other threads ask the worker to stop as a person would: it drains at the first request, and
  // kills at the second.
  const FileDescriptor stops_{eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)};
  std::atomic<bool> is_draining_{false};
  Person person_{stops_.get(), [this] { return TakeStops(); }};
};

}  // namespace fanmill

#endif  // FANMILL_CLI_LOCAL_EMBEDDED_CLUSTER_H_
