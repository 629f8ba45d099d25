// BatchContext: the part that all batches of a driver share. Their threads call its functions.
#ifndef FANMILL_PIPELINE_DRIVER_BATCH_CONTEXT_H_
#define FANMILL_PIPELINE_DRIVER_BATCH_CONTEXT_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pipeline/driver/site.h"

namespace fanmill::pipeline {

class BatchContext {
 public:
  BatchContext(Site& at, ProductBook& products) : site(at), book(products) {}

  // A connection returns to a pool after its use, because a new one takes several round trips.
  // The sockets for its use open side by side.
  struct Use {
    Channel channel;
    bool has_transfers = false;
  };
  absl::StatusOr<std::shared_ptr<client::Cluster>> Connect(Use use);

  Site& site;
  ProductBook& book;
  uint64_t run = 0;
  std::string fence;  // empty on this machine
  pb::Halt halt;
  std::atomic<bool> is_halted = false;  // Its condition is met. Only a cluster's batches get this.
  std::function<void(const LiveBatch*, std::shared_ptr<Flight>)> on_outcome;
  // Both threads have ended. `is_over`: a later driver will not need the batch's results.
  std::function<void(const LiveBatch*, bool is_over)> on_end;
  std::function<void(const absl::Status&)> on_error;

  std::mutex printing;                     // The parts of one output stay together.
  std::mutex opening;                      // It guards the next member.
  std::map<std::string, uint32_t> limits;  // the first batch with each digest of settings. R163

 private:
  std::mutex mutex_;
  size_t connections_ = 0;                  // so far
  std::shared_ptr<ClientSockets> sockets_;  // of the last connection
  std::vector<std::unique_ptr<client::Cluster>> idle_;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_DRIVER_BATCH_CONTEXT_H_
