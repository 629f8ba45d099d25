// BatchWriter: opens a batch, streams its tasks to the ventilator with backpressure, seals it.
#ifndef FANMILL_LIB_CLIENT_BATCH_WRITER_H_
#define FANMILL_LIB_CLIENT_BATCH_WRITER_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "lib/client/batch_terms.h"
#include "lib/client/cluster.h"

namespace fanmill::client {

// What makes it the same batch when it is opened again.
struct BatchToken {
  uint64_t high = 0;
  uint64_t low = 0;
  static BatchToken New();
};

// The ventilator refuses a retry whose submitter has missed another one of its family. R190
struct Relatives {
  std::vector<uint32_t> known;
  uint32_t missed = 0;  // BatchWriter::Open sets it after such a refusal.
};

// Returns a spec with the default grace, retry delays and number of workers.
pb::Spec NewSpec(const std::string& handler);

// Returns the name under which this user owns batches: that of the ticket, or else the login name.
std::string OwnName(Cluster& cluster);

class BatchWriter {
 public:
  // Opens a new batch, with OwnName() as its owner and the present time as that of its submit. The
  // cluster outlives the writer. It checks the spec with RequireTerms.
  // The tasks get the umask of this process, and these variables, or else VariablesToSend().
  static absl::StatusOr<std::unique_ptr<BatchWriter>> Open(
      Cluster& cluster, pb::Spec spec, OptionName name = AsTyped, Relatives* relatives = nullptr,
      std::optional<std::vector<std::string>> variables = std::nullopt);
  // Opens the batch of this token with exactly this spec. A batch that was opened before continues
  // after the `durable` tasks that it has, and keeps its spec.
  static absl::StatusOr<std::unique_ptr<BatchWriter>> Open(
      Cluster& cluster, const pb::Spec& spec, BatchToken token, uint64_t durable,
      const std::vector<std::string>& variables = {}, Relatives* relatives = nullptr);
  ~BatchWriter();

  uint32_t batch() const;
  Cluster& cluster() const;
  // Calls `tell` when the ventilator has had no room for a second. `why` is empty where its tasks
  // fill their share of the memory, which is told once; else it says what a person has to do.
  void OnFull(std::function<void(const std::string& why)> tell);
  // Calls `tell` when the ventilator has been silent for the whole patience, and again when it
  // answers: it is waited for, unless the cluster is shut down. Without this, the rule of
  // Connection::OnSilence decides.
  void OnOutage(std::function<void(bool silent)> tell);
  // Add calls `check` first, and returns its error.
  void OnAdd(std::function<absl::Status(std::string_view payload)> check);
  uint64_t added() const;  // tasks given to Add so far, and those that were there before

  // Adds the next task. Blocks while the ventilator has no room. The payload is at most 1 MiB.
  // REQUIRES: the store holds all that the attachment refers to. R177
  absl::Status Add(std::string_view payload, std::optional<Duration> cost = {},
                   std::string_view attachment = {});
  // Adds `count` tasks whose payloads are the numbers start, start + step, ... No memory per task.
  absl::Status AddRange(int64_t start, int64_t step, uint64_t count);
  // Whether something was sent that is not known to be durable.
  bool IsUnderWay();
  // Sends what waits to be sent, without waiting for its answer. For producers that pause.
  absl::Status Flush();
  // Like Flush, but sends only as much as the ventilator has room for. It blocks only while bytes
  // move.
  absl::Status Poll();
  // Returns once everything added is durable.
  absl::Status AwaitDurable();
  // Likewise, and then the batch is closed to more.
  absl::Status Seal();

 private:
  struct State;
  explicit BatchWriter(std::unique_ptr<State> state);
  std::unique_ptr<State> state_;
};

}  // namespace fanmill::client

#endif  // FANMILL_LIB_CLIENT_BATCH_WRITER_H_
