// VirtualCluster: the real ventilator and the real workers' sessions under one virtual clock, in a
// network that loses nothing; controller, client, sink, journal and executors are played. It
// measures how long batches take, how they share the slots, and what they cost the ventilator. What
// the loop does around the machines (sockets, encoding, decoding) is not in it.
#ifndef FANMILL_BENCH_VIRTUAL_CLUSTER_H_
#define FANMILL_BENCH_VIRTUAL_CLUSTER_H_

#include <cstdint>
#include <limits>
#include <vector>

#include "bench/workload.h"

namespace fanmill::bench {

// Its times count from the same moment as BatchLoad::arrives.
struct BatchOutcome {
  double first_start_s = std::numeric_limits<double>::infinity();
  double last_end_s = 0;  // of the tasks that have started
  double slots = 0;       // that its tasks held, on average between Workload::from and `until`
};

struct Outcome {
  double joining_cpu_s = 0;  // the ventilator's processor time until all workers were ready
  double idle_cores = 0;     // cores that it keeps busy while there is no batch
  double makespan_s = 0;     // from START to the end of the last task
  double batch_cpu_s = 0;    // processor time from START to the last ack
  uint64_t messages = 0;     // that it sent or was sent meanwhile, over the network
  std::vector<BatchOutcome> batches;
};

// Aborts when a task runs twice, or the ventilator does not say in the end that all are done.
Outcome Simulate(const Workload& workload, uint64_t seed);

}  // namespace fanmill::bench

#endif  // FANMILL_BENCH_VIRTUAL_CLUSTER_H_
