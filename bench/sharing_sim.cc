// Measures how several batches share a simulated cluster. It prints a row of a Markdown table for
// each figure, and exits with 1 if a figure misses its requirement. The same seed gives the same
// rows, except for CPU times. sharing_builds.py compares those between two builds.
//
//   sharing_sim [--only TEXT] [--seed N]
#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "bench/virtual_cluster.h"
#include "bench/workload.h"
#include "lib/flags/parse.h"

namespace fanmill::bench {
namespace {

constexpr uint64_t kEndless = 10'000'000;  // No case runs so many tasks.
constexpr uint64_t kCostsDrawn = 1009;
constexpr uint64_t kGiB = uint64_t{1} << 30;

struct Figure {
  std::string name;
  const char* unit;
  double value;
  std::optional<double> least;
  std::optional<double> most;
};
using Figures = std::vector<Figure>;

// A case builds its workload with this class, runs it, and reads the results.
class Trial {
 public:
  explicit Trial(uint64_t seed) : seed_(seed), random_(seed) {}

  void AddWorkers(uint32_t count, uint32_t slots, const Resources& resources = {}) {
    workload_.machines.insert(workload_.machines.end(), count, Machine{slots, 1, resources});
    slots_ += count * slots;
  }
  // All its tasks take the same time.
  BatchLoad& AddBatch(int owner, uint64_t tasks, Duration each, Duration arrives = {}) {
    BatchLoad& batch = workload_.batches.emplace_back();
    batch.spec.set_owner(absl::StrCat("owner", owner));
    batch.arrives = arrives;
    batch.tasks = tasks;
    batch.costs_us = {static_cast<uint32_t>(each.count())};
    return batch;
  }
  // Its tasks never run out, and their times differ from the mean by up to this percentage.
  BatchLoad& AddStream(int owner, Duration mean, Duration arrives = {}, int64_t percent = 10) {
    BatchLoad& batch = AddBatch(owner, kEndless, mean, arrives);
    const int64_t spread = mean.count() * percent / 100;
    batch.costs_us.resize(kCostsDrawn);
    for (uint32_t& cost : batch.costs_us) {
      cost = static_cast<uint32_t>(mean.count() - spread + random_.Uniform(2 * spread + 1));
    }
    return batch;
  }
  void Run(Duration from = {}, Duration until = {}) {
    workload_.from = from;
    workload_.until = until;
    outcome_ = Simulate(workload_, seed_);
  }

  const BatchOutcome& OutcomeOf(size_t batch) const { return outcome_.batches[batch]; }
  // Returns the percentage of all slots that each owner held.
  std::map<std::string, double> Shares() const {
    std::map<std::string, double> shares;
    for (size_t i = 0; i < workload_.batches.size(); ++i) {
      shares[workload_.batches[i].spec.owner()] += 100 * OutcomeOf(i).slots / slots_;
    }
    return shares;
  }
  Figure Share(const char* name, int owner, double least, double most) const {
    return {name, "%", Shares().at(absl::StrCat("owner", owner)), least, most};
  }
  Figure SmallestShare(std::optional<double> least) const {
    double smallest = 100;
    for (const auto& [owner, share] : Shares()) smallest = std::min(smallest, share);
    return {"smallest share of an owner", "%", smallest, least, {}};
  }
  Figure Busy() const {
    double busy = 0;
    for (const auto& [owner, share] : Shares()) busy += share;
    return {"busy slots", "%", busy, 90, {}};
  }
  Figure Core() const {
    const double seconds = static_cast<double>(workload_.until.count()) / 1e6;
    return {"the ventilator's core", "%", 100 * outcome_.batch_cpu_s / seconds, {}, 50};
  }

 private:
  const uint64_t seed_;
  Random random_;
  Workload workload_;
  uint32_t slots_ = 0;
  Outcome outcome_;
};

void NeedGpu(v1::Needs& needs) {
  v1::Amount& amount = *needs.add_items();
  amount.set_name("gpu");
  amount.set_count(1);
}

Figures ShortBehindLong(Trial& trial) {
  trial.AddWorkers(1, 4);
  trial.AddBatch(1, 60, Seconds(6));
  trial.AddBatch(2, 20, Millis(500), Seconds(1));
  trial.Run();
  return {{"the second batch takes", "s", trial.OutcomeOf(1).last_end_s - 1, {}, 11}};
}

Figures LongBehindShort(Trial& trial) {
  trial.AddWorkers(1, 4);
  trial.AddBatch(1, 60'000, Millis(1));
  trial.AddBatch(2, 8, Seconds(2), Seconds(1));
  trial.Run();
  return {{"its first task starts after", "s", trial.OutcomeOf(1).first_start_s - 1, {}, 0.5},
          {"the second batch takes", "s", trial.OutcomeOf(1).last_end_s - 1, {}, 9}};
}

template <uint32_t kWorkers>
Figures OneAgainstFifty(Trial& trial) {
  trial.AddWorkers(kWorkers, 4);
  for (int i = 0; i < 50; ++i) trial.AddStream(1, Seconds(2));
  trial.AddStream(2, Seconds(2), Seconds(1));
  trial.Run(Seconds(6), Seconds(kWorkers > 100 ? 16 : 120));
  return {trial.Share("share of the one batch", 2, 45, 55),
          trial.Share("share of the 50", 1, 45, 55)};
}

Figures FiveOwners(Trial& trial) {
  trial.AddWorkers(1, 4);
  for (int owner = 0; owner < 5; ++owner) trial.AddStream(owner, Seconds(2), Seconds(owner));
  trial.Run(Seconds(10), Seconds(300));
  return {trial.SmallestShare(10), trial.Busy()};
}

Figures WideBesideStream(Trial& trial) {
  trial.AddWorkers(1, 4);
  trial.AddStream(1, Millis(100));
  trial.AddStream(2, Seconds(60), Seconds(1), 0).spec.mutable_needs()->set_cpus(4);
  trial.Run(Seconds(1), Seconds(1201));
  return {trial.Share("share of the 4-CPU tasks", 2, 40, 60),
          trial.Share("share of the stream", 1, 40, 60)};
}

Figures EightBesideOne(Trial& trial) {
  trial.AddWorkers(8, 16);
  trial.AddStream(1, Seconds(5), {}, 50);
  trial.AddStream(2, Seconds(5), Seconds(1), 50).spec.mutable_needs()->set_cpus(8);
  trial.Run(Seconds(20), Seconds(200));
  return {trial.Share("share of the 8-CPU tasks", 2, 45, 55),
          trial.Share("share of the 1-CPU tasks", 1, 45, 55), trial.Busy()};
}

// An equal share of the slots would fill only half of the GPUs.
Figures GpuBesideCpu(Trial& trial) {
  trial.AddWorkers(4, 16, {64 * kGiB, {{"gpu", {"0", "1", "2", "3"}}}, {}});
  v1::Needs& needs = *trial.AddStream(0, Seconds(10), Seconds(1), 50).spec.mutable_needs();
  needs.set_cpus(2);
  NeedGpu(needs);
  for (int owner = 1; owner <= 3; ++owner) trial.AddStream(owner, Seconds(2), {}, 50);
  trial.Run(Seconds(20), Seconds(200));
  return {{"busy GPUs", "%", 100 * trial.OutcomeOf(0).slots / 2 / 16, 90, {}}, trial.Busy()};
}

Figures TasksOfAnHour(Trial& trial) {
  trial.AddWorkers(30, 1);
  trial.AddStream(1, Seconds(3600));
  trial.AddStream(2, Seconds(3600), Seconds(600));
  trial.Run(Seconds(4000), Seconds(8000));
  return {trial.Share("share of the first owner", 1, 45, 55),
          trial.Share("share of the second", 2, 45, 55)};
}

// The small batches arrive faster than half of the slots can run them.
Figures SmallBatchesAgainstLarge(Trial& trial) {
  trial.AddWorkers(2, 4);
  trial.AddStream(1, Seconds(1));
  for (int64_t i = 0; i < 300; ++i) trial.AddBatch(2, 1, Seconds(1), Seconds(1) + Millis(200 * i));
  trial.Run(Seconds(10), Seconds(60));
  return {trial.Share("share of the large batch", 1, 45, 55),
          trial.Share("share of the small ones", 2, 45, 55)};
}

// Some batches fit every free slot, so fitting tasks wait all the time.
template <int64_t kTaskSeconds>
Figures MixedNeeds(Trial& trial) {
  trial.AddWorkers(700, 16, {64 * kGiB, {}, {}});
  trial.AddWorkers(200, 16, {256 * kGiB, {}, {"ssd"}});
  trial.AddWorkers(100, 16, {128 * kGiB, {{"gpu", {"0", "1", "2", "3"}}}, {}});
  for (int owner = 0; owner < 20; ++owner) {
    const Duration mean = Seconds(kTaskSeconds) * (2 + owner % 3) / 3;
    v1::Spec& spec = trial.AddStream(owner, mean, Millis(50) * owner, 50).spec;
    const int kind = owner % 10;
    constexpr uint32_t kCpus[] = {0, 0, 0, 2, 4, 8, 1, 2, 2, 0};
    constexpr uint64_t kMemoryGiB[] = {0, 0, 0, 0, 8, 16, 12, 100, 16, 0};
    if (kind < 3) continue;
    spec.mutable_needs()->set_cpus(kCpus[kind]);
    spec.mutable_needs()->set_memory_bytes(kMemoryGiB[kind] * kGiB);
    if (kind == 8) NeedGpu(*spec.mutable_needs());
    if (kind == 9) spec.mutable_needs()->add_on()->add_any("ssd");
    if (owner == 19) spec.set_max_running(500);
  }
  trial.Run(Seconds(1 + 2 * kTaskSeconds), Seconds(1 + 6 * kTaskSeconds));
  return {trial.Busy(), trial.Core(), trial.SmallestShare({})};
}

constexpr std::pair<const char*, Figures (*)(Trial&)> kCases[] = {
    {"4 slots: 20 tasks of 0.5 s behind tasks of 6 s", ShortBehindLong},
    {"4 slots: 8 tasks of 2 s behind tasks of 1 ms", LongBehindShort},
    {"4 slots: five owners", FiveOwners},
    {"4 slots: 4-CPU tasks of 60 s beside a stream", WideBesideStream},
    {"16 slots: one batch against 50", OneAgainstFifty<4>},
    {"8 slots: batches of one task against a large batch", SmallBatchesAgainstLarge},
    {"128 slots: 8 CPUs beside 1 CPU", EightBesideOne},
    {"64 slots: GPU tasks beside CPU tasks", GpuBesideCpu},
    {"30 workers: tasks of an hour", TasksOfAnHour},
    {"1,000 workers: one batch against 50", OneAgainstFifty<1000>},
    {"1,000 workers: 20 owners with mixed needs, tasks of 10 s", MixedNeeds<10>},
    {"1,000 workers: 20 owners with mixed needs, tasks of 1 s", MixedNeeds<1>},
};

std::string RequiredText(const Figure& figure) {
  if (figure.least && figure.most) {
    return absl::StrCat(*figure.least, " to ", *figure.most, " ", figure.unit);
  }
  if (figure.least) return absl::StrCat("at least ", *figure.least, " ", figure.unit);
  return figure.most ? absl::StrCat("at most ", *figure.most, " ", figure.unit) : "";
}

// Returns true if the figure meets its requirement.
bool PrintFigure(const char* name, const Figure& figure) {
  const bool is_met = figure.value >= figure.least.value_or(figure.value) &&
                      figure.value <= figure.most.value_or(figure.value);
  const std::string miss = is_met ? "" : " (**not " + RequiredText(figure) + "**)";
  std::printf("| %s | %s | %.3g %s%s |\n", name, figure.name.c_str(), figure.value, figure.unit,
              miss.c_str());
  std::fflush(stdout);
  return is_met;
}

int Main(int argc, char** argv) {
  uint64_t seed = 1;
  std::string only;
  CommandSpec app("sharing_sim",
                  "Simulates batches that share a cluster, and prints their shares.");
  AddHelp(app);
  app.AddOption("--seed", seed, "seed of the task times (default: 1)")->Range(0, UINT64_MAX);
  app.AddOption("--only", only, "run only the cases whose name contains this text");
  if (const std::optional<int> code = ParseCommandLine(app, argc, argv)) return *code;
  std::printf("| case | figure | measured |\n|---|---|---|\n");
  int code = 0;
  for (const auto& [name, run] : kCases) {
    if (std::string(name).find(only) == std::string::npos) continue;
    Trial trial(seed);
    for (const Figure& figure : run(trial)) {
      if (!PrintFigure(name, figure)) code = 1;
    }
  }
  return code;
}

}  // namespace
}  // namespace fanmill::bench

int main(int argc, char** argv) { return fanmill::bench::Main(argc, argv); }
