// Workload: how long the tasks of simulated batches take and which machines there are, drawn from a
// seed; and what the best makespan of them would be.
#ifndef FANMILL_BENCH_WORKLOAD_H_
#define FANMILL_BENCH_WORKLOAD_H_

#include <cstdint>
#include <string>
#include <vector>

#include "lib/core/instant.h"
#include "lib/core/random.h"
#include "lib/core/resources.h"
#include "proto/fanmill.pb.h"

namespace fanmill::bench {

struct Machine {
  uint32_t slots = 1;
  double speed = 1;  // a task of cost c takes c / speed
  Resources resources = {};
};

enum class Lengths : uint8_t { kConstant, kExponential, kHeavyTailed, kBimodal, kBimodalShort };

struct BatchLoad {
  v1::Spec spec;        // for its owner, priority, needs and limit
  Duration arrives{0};  // The controller starts it then.
  uint64_t tasks = 0;
  std::vector<uint32_t> costs_us;  // by task; a shorter list repeats
  bool declared = false;           // whether the ventilator is told the costs

  uint32_t CostUs(uint64_t task) const { return costs_us[task % costs_us.size()]; }
};

struct Workload {
  std::vector<BatchLoad> batches;
  std::vector<Machine> machines;
  // The shares are measured between these times, and the simulation stops at the second one. If it
  // is 0, all batches run to their end.
  Duration from{0};
  Duration until{0};
};

std::vector<uint32_t> DrawCosts(Lengths lengths, uint64_t tasks, Random& random);
std::vector<Machine> EvenMachines(uint32_t workers, uint32_t slots);
// 4 to 64 slots each, of half to twice the usual speed.
std::vector<Machine> UnevenMachines(uint32_t workers, Random& random);

// These two require a cost for each task.
// No schedule ends sooner: all slots busy from start to end, or the longest task on the fastest
// machine. Seconds, as below.
double LowerBound(const BatchLoad& batch, const std::vector<Machine>& machines);
// What a scheduler without any delay gets: each slot that becomes free takes the next task, the
// longest first if the costs are declared (list scheduling; Graham, 1969).
double ListSchedule(const BatchLoad& batch, const std::vector<Machine>& machines);

}  // namespace fanmill::bench

#endif  // FANMILL_BENCH_WORKLOAD_H_
