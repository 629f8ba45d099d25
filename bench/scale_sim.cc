// How well the ventilator keeps a large cluster busy, and what that costs it: batches of tasks of
// several lengths, simulated. Prints a row of a Markdown table for each; the same seed gives the
// same rows, but for processor times.
//
//   scale_sim [--workers N] [--slots N] [--tasks N] [--only TEXT] [--seed N]
#include <cstdio>
#include <string>

#include "bench/virtual_cluster.h"
#include "bench/workload.h"
#include "lib/flags/parse.h"

namespace fanmill::bench {
namespace {

struct Options {
  uint32_t workers = 1000;
  uint32_t slots = 16;
  uint64_t tasks = 0;  // 0: 50 for each slot
  uint64_t seed = 1;
  std::string only;
};

struct Row {
  const char* name;
  Lengths lengths;
  bool uneven;
  bool declared;
};

constexpr Row kRows[] = {
    {"100 ms each", Lengths::kConstant, false, false},
    {"exponential, mean 1 s", Lengths::kExponential, false, false},
    {"exponential, mean 1 s, declared", Lengths::kExponential, false, true},
    {"heavy-tailed, 0.1 to 20 s", Lengths::kHeavyTailed, false, false},
    {"heavy-tailed, 0.1 to 20 s, declared", Lengths::kHeavyTailed, false, true},
    {"95 % 0.1 s, 5 % 10 s", Lengths::kBimodal, false, false},
    {"95 % 0.1 s, 5 % 10 s, declared", Lengths::kBimodal, false, true},
    {"95 % 1 ms, 5 % 100 ms", Lengths::kBimodalShort, false, false},
    {"95 % 1 ms, 5 % 100 ms, declared", Lengths::kBimodalShort, false, true},
    {"100 ms each, uneven machines", Lengths::kConstant, true, false},
    {"exponential, uneven machines", Lengths::kExponential, true, false},
    {"exponential, uneven machines, declared", Lengths::kExponential, true, true},
};

Workload Draw(const Row& row, const Options& options) {
  Random random(options.seed);
  Workload workload;
  workload.machines = row.uneven ? UnevenMachines(options.workers, random)
                                 : EvenMachines(options.workers, options.slots);
  uint64_t slots = 0;
  for (const Machine& machine : workload.machines) slots += machine.slots;
  BatchLoad& batch = workload.batches.emplace_back();
  batch.declared = row.declared;
  batch.tasks = options.tasks == 0 ? 50 * slots : options.tasks;
  batch.costs_us = DrawCosts(row.lengths, batch.tasks, random);
  return workload;
}

void Print(const Row& row, const Workload& workload, const Outcome& outcome) {
  const BatchLoad& batch = workload.batches.front();
  const double bound = LowerBound(batch, workload.machines);
  const auto tasks = static_cast<double>(batch.tasks);
  std::printf("| %s | %.1f | %.3f | %.3f | %.2f | %.2f | %.0f %% | %.2f %% |\n", row.name,
              outcome.makespan_s, outcome.makespan_s / bound,
              ListSchedule(batch, workload.machines) / bound,
              static_cast<double>(outcome.messages) / tasks, outcome.batch_cpu_s / tasks * 1e6,
              outcome.batch_cpu_s / outcome.makespan_s * 100, outcome.idle_cores * 100);
  std::fflush(stdout);
}

int Main(int argc, char** argv) {
  Options options;
  CommandSpec app("scale_sim",
                  "Simulates large clusters, and prints a table of how busy they are.");
  AddHelp(app);
  app.AddOption("--workers", options.workers, "how many there are")->Range(1, UINT32_MAX);
  app.AddOption("--slots", options.slots, "of each, where machines are even")->Range(1, 4096);
  app.AddOption("--tasks", options.tasks, "of each batch; 0: 50 for each slot")
      ->Range(0, UINT64_MAX);
  app.AddOption("--seed", options.seed, "of lengths and machines")->Range(0, UINT64_MAX);
  app.AddOption("--only", options.only, "rows whose name has this text");
  if (const std::optional<int> code = ParseCommandLine(app, argc, argv)) return *code;
  std::printf(
      "| tasks | makespan, s | of the bound | without delays | messages a task | us a task | "
      "core | core when idle |\n|---|---|---|---|---|---|---|---|\n");
  for (const Row& row : kRows) {
    if (std::string(row.name).find(options.only) == std::string::npos) continue;
    const Workload workload = Draw(row, options);
    Print(row, workload, Simulate(workload, options.seed));
  }
  return 0;
}

}  // namespace
}  // namespace fanmill::bench

int main(int argc, char** argv) { return fanmill::bench::Main(argc, argv); }
