// EstimateSender: tells the ventilator the present ranks and costs of the sent tasks. It repeats
// them, because a new ventilator has none. Only the driver's thread calls it, and never waits. R221
#ifndef FANMILL_PIPELINE_DRIVER_ESTIMATE_SENDER_H_
#define FANMILL_PIPELINE_DRIVER_ESTIMATE_SENDER_H_

#include <atomic>
#include <cstdint>
#include <map>
#include <vector>

#include "pipeline/driver/backlog.h"
#include "pipeline/driver/batches.h"

namespace fanmill::pipeline {

class EstimateSender {
 public:
  // It and its arguments live as long as the process.
  EstimateSender(BatchContext& context, const Graph& graph, const Backlog& backlog,
                 const Batches& batches)
      : context_(context), graph_(graph), backlog_(backlog), batches_(batches) {}

  void OnSent() { has_news_ = true; }
  void OnSuccess(NodeId id);
  void OnNewCosts() { pause_ends_ = {}; }
  void SendIfDue();

 private:
  struct Sums {
    double declared_us = 0;
    double run_us = 0;
  };

  pb::Estimates EstimatesOf(const LiveBatch& batch) const;
  uint64_t CostUsOf(NodeId id) const;
  void Send(std::vector<pb::Estimates> all);

  BatchContext& context_;
  const Graph& graph_;
  const Backlog& backlog_;
  const Batches& batches_;
  std::map<uint32_t, Sums> ended_;  // of the successes with `expect`, by their stages
  Instant pause_ends_ = Now();
  bool has_news_ = false;
  std::atomic<bool> is_sending_ = false;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_DRIVER_ESTIMATE_SENDER_H_
