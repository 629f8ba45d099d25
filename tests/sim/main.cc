// fanmill-sim: replays one seed with its transcript, or runs many.
#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdio>
#include <fstream>
#include <iostream>
#include <mutex>
#include <thread>

#include "lib/flags/help.h"
#include "lib/flags/parse.h"
#include "tests/sim/cluster.h"
#include "tests/sim/link_plan.h"

namespace fanmill::sim {
namespace {

struct Wanted {
  uint64_t from = 1;
  uint64_t seeds = 0;
  uint32_t threads = std::max(1u, std::thread::hardware_concurrency());
  bool coverage = false;
  std::string required;  // a file of names, one a line
};

double InSeconds(Duration time) { return std::chrono::duration<double>(time).count(); }
double InMegabytes(uint64_t bytes) { return static_cast<double>(bytes) / 1e6; }

// Returns the exit code.
int PrintOutcome(const Outcome& outcome) {
  const Traffic& traffic = outcome.traffic;
  for (const auto& [plan, took] : traffic.took)
    std::printf("plan %u was read after %.1f s\n", plan, InSeconds(took));
  if (traffic.carried_bytes > 0) {
    std::printf(
        "floor %.1f s, payload %.1f MB, on the links %.1f MB, in the sink's memory %.1f MB\n",
        InSeconds(traffic.floor), InMegabytes(traffic.payload_bytes),
        InMegabytes(traffic.carried_bytes), InMegabytes(traffic.sink_bytes_max));
  }
  for (const std::string& failure : outcome.failures) std::printf("FAILED: %s\n", failure.c_str());
  return outcome.failures.empty() ? 0 : 1;
}

int RunBursts(uint32_t workers) {
  int code = 0;
  for (const bool has_values : {false, true}) {
    std::printf("%u %s of 1 MB:\n", workers, has_values ? "values" : "outputs");
    const Outcome outcome = SimulateBurst(workers, has_values);
    std::printf("the sink had all results after %.1f s\n",
                InSeconds(outcome.traffic.closed.time_since_epoch() - kLoadOpens));
    code |= PrintOutcome(outcome);
    std::fflush(stdout);
  }
  return code;
}

void PrintLinks(const ClusterPlan& plan) {
  for (size_t index = 0; index < plan.links.size(); ++index) {
    const LinkPlan& link = plan.links[index];
    std::cout << (link.is_tunnel ? "tunnel:" : "link:");
    for (const LinkPlan::Rate& rate : link.rates) std::cout << ' ' << rate.up << '/' << rate.down;
    std::cout << " kbit/s up/down, delay " << link.delay / Millis(1) << " ms, queue "
              << link.queue / Millis(1) << " ms, for";
    for (uint32_t i = 0; i < plan.workers.size(); ++i) {
      if (plan.workers[i].link == index) std::cout << ' ' << WorkerNameOf(i);
    }
    for (const BatchPlan& batch : plan.batches) {
      if (batch.link == index) std::cout << " client-" << batch.index;
    }
    std::cout << '\n';
  }
  for (const BatchPlan& batch : plan.batches) {
    std::cout << "plan " << batch.index << ": " << batch.tasks << " tasks of up to "
              << batch.run_max / Millis(1) << " ms; bytes: argument " << batch.argument_bytes
              << ", value " << batch.value_bytes << ", output " << batch.output_bytes << ", spec "
              << batch.spec_bytes << '\n';
  }
}

void PrintOrder(const ClusterPlan& plan) {
  for (const BatchPlan& batch : plan.batches) {
    const auto print = [&batch](const char* option, uint32_t earlier) {
      std::cout << "plan " << batch.index << " has " << option << " of plan " << earlier << '\n';
    };
    if (batch.parts > 0) {
      std::cout << "plan " << batch.index << " is a gang of " << batch.parts << " parts\n";
    }
    if (batch.caller.has_value()) print("as its caller a task", *batch.caller);
    for (const uint32_t earlier : batch.after) print("--after", earlier);
    for (const uint32_t earlier : batch.after_any) print("--after-any", earlier);
    if (batch.after_each.has_value()) print("--after-each", *batch.after_each);
  }
}

int Replay(uint64_t seed, bool quiet) {
  std::vector<std::string> transcript;
  const Scenario run = Scenario::FromSeed(seed);
  if (!run.plan.links.empty()) PrintLinks(run.plan);
  PrintOrder(run.plan);
  const Outcome outcome = Simulate(run, quiet ? nullptr : &transcript);
  for (const std::string& line : transcript) std::printf("%s\n", line.c_str());
  std::printf("seed %llu: %llu steps, %.3f simulated seconds, %zu failures\n",
              static_cast<unsigned long long>(seed), static_cast<unsigned long long>(outcome.steps),
              InSeconds(outcome.ended.time_since_epoch()), outcome.failures.size());
  return PrintOutcome(outcome);
}

struct Tally {
  std::mutex mutex;
  Coverage coverage;
  uint64_t failed = 0;
  uint64_t steps = 0;
};

void RunSome(const Wanted& wanted, std::atomic<uint64_t>& next, Tally& tally) {
  for (uint64_t i = next++; i < wanted.seeds; i = next++) {
    const uint64_t seed = wanted.from + i;
    const Outcome outcome = Simulate(Scenario::FromSeed(seed));
    const std::lock_guard lock(tally.mutex);
    tally.coverage.Merge(outcome.coverage);
    tally.steps += outcome.steps;
    if (outcome.failures.empty()) continue;
    ++tally.failed;
    std::printf("seed %llu FAILED: %s\n", static_cast<unsigned long long>(seed),
                outcome.failures.front().c_str());
    std::fflush(stdout);
  }
}

// How many names of the file were never counted: the seeds prove less than they claim then.
uint64_t CountMissing(const Coverage& coverage, const std::string& path) {
  if (path.empty()) return 0;
  std::ifstream file(path);
  if (!file) {
    std::printf("cannot read the required names in %s\n", path.c_str());
    return 1;
  }
  uint64_t missing = 0;
  for (std::string name; std::getline(file, name);) {
    if (name.empty() || name.front() == '#' || coverage.Of(name) > 0) continue;
    std::printf("never exercised: %s\n", name.c_str());
    ++missing;
  }
  return missing;
}

int RunMany(const Wanted& wanted) {
  const auto began = std::chrono::steady_clock::now();
  Tally tally;
  std::atomic<uint64_t> next{0};
  std::vector<std::thread> running;
  for (uint32_t i = 0; i < wanted.threads; ++i) {
    running.emplace_back([&] { RunSome(wanted, next, tally); });
  }
  for (std::thread& thread : running) thread.join();
  if (wanted.coverage) {
    for (const auto& [what, times] : tally.coverage.counts()) {
      std::printf("%12llu %s\n", static_cast<unsigned long long>(times), what.c_str());
    }
  }
  const uint64_t missing = CountMissing(tally.coverage, wanted.required);
  const std::chrono::duration<double> took = std::chrono::steady_clock::now() - began;
  std::printf(
      "%llu seeds from %llu: %llu failed, %llu required names never met, %llu steps, %.1f s\n",
      static_cast<unsigned long long>(wanted.seeds), static_cast<unsigned long long>(wanted.from),
      static_cast<unsigned long long>(tally.failed), static_cast<unsigned long long>(missing),
      static_cast<unsigned long long>(tally.steps), took.count());
  return tally.failed == 0 && missing == 0 ? 0 : 1;
}

int Main(int argc, char** argv) {
  CommandSpec app(
      "fanmill-sim",
      "Runs whole Fanmill clusters in simulated time, with faults drawn from a seed.\n"
      "A seed replays exactly, at the same commit: fanmill-sim --seed 42 prints its transcript.");
  AddHelp(app);
  AddVersionFlag(app);
  uint64_t seed = 0;
  bool quiet = false;
  Wanted wanted;
  auto* one = app.AddOption("--seed", seed, "replay this seed and print every message")
                  ->Range(0, UINT64_MAX);
  auto* many = app.AddOption("--seeds", wanted.seeds, "run this many seeds")->Range(0, UINT64_MAX);
  app.AddOption("--from", wanted.from, "first of --seeds")
      ->Range(0, UINT64_MAX)
      ->Needs(many)
      ->ShowDefault();
  app.AddOption("--threads", wanted.threads, "run as many at once")->Range(1, 4096)->ShowDefault();
  app.AddFlag("--quiet", quiet, "with --seed: only the outcome");
  app.AddFlag("--coverage", wanted.coverage, "with --seeds: how often each fault and rule was met");
  app.AddOption("--require", wanted.required,
                "with --seeds: fail when a name in this file, one a line, was never met");
  uint32_t burst = 0;
  app.AddOption("--burst", burst, "let this many workers end together, each with 1 MB for the sink")
      ->Range(1, 4096);
  one->Excludes(many);
  if (const std::optional<int> code = ParseCommandLine(app, argc, argv)) return *code;
  if (burst > 0) return RunBursts(burst);
  if (one->is_given) return Replay(seed, quiet);
  if (many->is_given) return RunMany(wanted);
  std::printf("%s", HelpOf(app).c_str());
  return 2;
}

}  // namespace
}  // namespace fanmill::sim

int main(int argc, char** argv) { return fanmill::sim::Main(argc, argv); }
