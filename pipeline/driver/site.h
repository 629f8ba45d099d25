// Site: the place where the tasks run: a cluster, or this machine.
#ifndef FANMILL_PIPELINE_DRIVER_SITE_H_
#define FANMILL_PIPELINE_DRIVER_SITE_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>

#include "absl/status/status.h"
#include "lib/client/result_reader.h"
#include "pipeline/costs/capacity.h"
#include "pipeline/driver/batch_log.h"
#include "pipeline/driver/live_batch.h"
#include "pipeline/driver/products.h"
#include "pipeline/driver/silences.h"

namespace fanmill::pipeline {

class BatchContext;

// Moves the files of one batch. The batch's writer calls the first three methods, and its reader
// the others. An input that cannot be sent fails its tasks, and is no error here.
class Carrier {
 public:
  virtual ~Carrier() = default;

  // The spec outlives the carrier, and gets its last changes here.
  virtual void SetCommon(FileSets common, pb::Spec& spec) = 0;
  virtual absl::Status Begin(client::BatchWriter& writer) = 0;
  virtual absl::Status Send(client::BatchWriter& writer, const Flights& flights) = 0;

  // Announces a result that Fetch may get, so that its transfer overlaps with those of others.
  virtual absl::Status Foresee(client::Cluster& cluster, uint32_t batch,
                               const client::Result& result) {
    return absl::OkStatus();
  }
  // Returns true if Fetch would not wait for the sink. Like Fetch, it drops the earlier
  // announcements.
  virtual bool HasArrived(const client::Result& result) { return true; }
  // Starts to write the returned files of a flight. kDataLoss: the cluster no longer has them.
  virtual absl::Status Fetch(const client::Result& result, WriteGroup& group, Flight& flight) = 0;
  // Completes a Fetch that has succeeded. REQUIRES: its group has settled.
  virtual absl::Status EndFetch(const client::Result& result, Flight& flight) {
    return absl::OkStatus();
  }
  // Lets the cluster delete the products so far. `is_whole`: the batch has no further ones.
  virtual absl::Status Release(bool is_whole) { return absl::OkStatus(); }
};

class Site {
 public:
  enum class Phase {
    kRunning,
    kHalting,     // The readers pause their batches, and cancel them when no task runs.
    kCancelling,  // The readers cancel their batches, and read them to the end.
    kLastRead,    // No task runs any more. The readers take the results that exist.
    kAborted,     // All calls to the cluster return at once.
  };

  virtual ~Site() = default;

  // The driver paces its work by this clock.
  virtual Instant Now() const { return fanmill::Now(); }
  // Returns a StageBatch. The row has the token, the spec and the settings. With a number, the
  // batch is that of an earlier driver.
  virtual std::unique_ptr<LiveBatch> NewBatch(BatchContext& context, rows::BatchRow row,
                                              FileSets common);
  virtual client::Options ClientOptions() = 0;
  virtual bool IsCluster() const = 0;
  // Adds a row to the BatchLog. Only a cluster outlives the driver, and so has one.
  virtual absl::Status Log(client::BatchToken token, const rows::BatchRow& row, bool is_synced) {
    return absl::OkStatus();
  }
  // Returns an error if the tasks with these settings could never start.
  virtual absl::Status Refusal(uint32_t settings) const { return absl::OkStatus(); }
  // Returns the number of running tasks. Only this machine knows it.
  virtual uint32_t Running() const { return slots; }
  // The delivery outlives the carrier.
  virtual std::unique_ptr<Carrier> NewCarrier(Delivery& delivery) = 0;
  virtual absl::Status Print(bool is_stderr, const std::string& text) = 0;
  // These lead to a later phase. Halt lets the running tasks end, and starts no others.
  virtual void Halt() = 0;
  virtual void Stop() = 0;
  virtual void Cancel() = 0;

  // It keeps the fleet that has had the most slots. Thread-safe.
  void OnWorkers(const Fleet& ready) {
    const std::lock_guard lock(workers_mutex_);
    if (SlotsOf(ready) >= slots) slots = SlotsOf(workers_ = ready);
  }
  Fleet workers() const {
    const std::lock_guard lock(workers_mutex_);
    return workers_;
  }

  std::atomic<Phase> phase = Phase::kRunning;
  std::atomic<uint32_t> slots = 0;
  Silences silences;
  std::vector<std::string> variables;  // They travel with each batch. R200

 private:
  mutable std::mutex workers_mutex_;
  Fleet workers_;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_DRIVER_SITE_H_
