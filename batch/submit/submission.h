// Submission: the one way in which a command gets a new batch into a cluster. It outlasts a stalled
// server, and prints the notices and the reasons for a wait. The command supplies the spec and the
// tasks, and chooses the exit code.
#ifndef FANMILL_BATCH_SUBMIT_SUBMISSION_H_
#define FANMILL_BATCH_SUBMIT_SUBMISSION_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "batch/submit/file_sender.h"
#include "batch/submit/own_waits.h"
#include "lib/client/batch_writer.h"
#include "lib/terminal/command.h"
#include "lib/transfer/parcel.h"

namespace fanmill::cli {

// The part that all tasks of a new batch share.
struct NewBatch {
  pb::Spec spec;
  Parcel software = {};                     // empty: none, or that of an earlier batch
  std::optional<Parcel> common = Parcel();  // nullopt: the files of an earlier batch
  std::string payload = {};                 // of the only task, if it carries the command
  client::Relatives* relatives = nullptr;   // of a retry
  OptionName name_of = AsTyped;
  std::optional<std::vector<std::string>> variables = {};  // nullopt: those of this process
};

class Submission {
 public:
  using AddTasks = absl::FunctionRef<absl::Status(client::BatchWriter&, FileSender&)>;

  Submission() = default;
  Submission(const Submission&) = delete;
  Submission& operator=(const Submission&) = delete;

  // Call it first. A signal or `is_over` interrupts the later calls, except for Cancel.
  // `outlast_outages` gives the connection its rule for a silent server.
  absl::Status Connect(const ClusterOptions& options, void (&outlast_outages)(client::Cluster&),
                       const std::function<bool()>& is_over = {});

  // Opens and fills the batch, and cancels it after an error. A batch that has ended meanwhile is
  // no error, because its results show the reason.
  absl::Status Send(NewBatch batch, AddTasks add);

  // These are the steps of Send, for a caller that reads the results meanwhile.
  absl::Status Open(NewBatch batch);
  // Sends the software, the common files and the tasks, and seals the batch.
  absl::Status Fill(AddTasks add);
  // Only the first call makes a request.
  absl::Status Cancel();

  // From now on, neither a signal nor a stall changes the patience of a call.
  void BeginCleanUp();

  // Prints a line if the batch will not run as things are: no worker suits it, or an earlier batch
  // has cancelled it. REQUIRES: the controller knows the batch.
  void PrintObstacle();

  client::Cluster& cluster() { return *cluster_; }
  client::BatchWriter& writer() { return *writer_; }
  OwnWaits& waits() { return waits_; }
  const pb::Spec& spec() const { return batch_.spec; }
  uint32_t batch() const { return writer_ == nullptr ? 0 : writer_->batch(); }  // 0: not opened

 private:
  void PrintWhyFull(const std::string& why);

  Instant stops_from_{};  // An earlier interrupt waits until then.
  NewBatch batch_;
  std::unique_ptr<client::Cluster> cluster_;
  std::unique_ptr<client::BatchWriter> writer_;
  std::optional<absl::Status> cancelled_;
  OwnWaits waits_;
};

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_SUBMIT_SUBMISSION_H_
