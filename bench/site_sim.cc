// Runs fleets at simulated sites (tests/fleet/site).
//   site_sim             prints how a fleet copes with queues, quotas and bad nodes
//   site_sim SEED        prints all that happens at the site of this seed
//   site_sim FIRST LAST  prints each seed that breaks a rule
#include <algorithm>
#include <cstdio>
#include <string>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "tests/fleet/site/simulation.h"

namespace fanmill::site {
namespace {

double Ratio(Duration time, Duration other) {
  return static_cast<double>(time.count()) / static_cast<double>(other.count());
}

void PrintRow(const std::string& what, double figure, const char* unit) {
  std::printf("| %s | %.4g %s |\n", what.c_str(), figure, unit);
}

// Returns the worst ratio of nodes that fail, hang or die, at sites of 10 and of 100 nodes.
double SlowdownByBadNodes(Duration queue_wait, bool heeds_avoid) {
  double worst = 0;
  for (const uint32_t nodes : {10, 100}) {
    const Duration good = Simulate(OneNodeInTen(NodeKind::kGood, nodes, queue_wait)).done;
    for (const NodeKind kind : {NodeKind::kFails, NodeKind::kHangs, NodeKind::kDead}) {
      Plan plan = OneNodeInTen(kind, nodes, queue_wait);
      plan.heeds_avoid = heeds_avoid;
      worst = std::max(worst, Ratio(Simulate(plan).done, good));
    }
  }
  return worst;
}

void PrintTable() {
  std::puts("| site | result |\n|---|---|");
  PrintRow("an hour in the queue: 100 workers run after",
           Ratio(Simulate(LongQueue()).grown, kMinute), "min");
  Plan quota = FullQuota(4);
  PrintRow("a full quota: the place of a job of the fleet is used after",
           Ratio(Simulate(quota).quota_unused, Seconds(1)), "s");
  Duration unused{0};
  for (int second = 0; second < 60; second += 5) {
    quota.other_job_ends = 40 * kMinute + Seconds(second);
    unused = std::max(unused, Simulate(quota).quota_unused);
  }
  PrintRow("a full quota: the place of another job is used after", Ratio(unused, Seconds(1)), "s");
  const std::pair<const char*, Duration> waits[] = {
      {"5 s", Seconds(5)}, {"10 min", 10 * kMinute}, {"an hour", kHour}};
  for (const auto& [name, wait] : waits) {
    PrintRow(
        absl::StrCat("one node in ten is bad, ", name, " in the queue: a batch of ten hours takes"),
        SlowdownByBadNodes(wait, true), "times as long");
    PrintRow("the same, with a script that cannot avoid nodes", SlowdownByBadNodes(wait, false),
             "times as long");
  }
  for (const auto& [name, wait] : waits) {
    PrintRow(absl::StrCat("every job fails, ", name, " in the queue"),
             static_cast<double>(Simulate(BrokenSite(NodeKind::kFails, wait)).jobs), "jobs a day");
  }
}

int RunSeeds(uint64_t first, uint64_t last, bool traces) {
  int code = 0;
  for (uint64_t seed = first; seed <= last; ++seed) {
    const std::string violation = Simulate(DrawPlan(seed), traces).violation;
    if (violation.empty()) continue;
    std::puts(absl::StrCat("seed ", seed, ", ", violation).c_str());
    code = 1;
  }
  return code;
}

}  // namespace
}  // namespace fanmill::site

int main(int argc, char** argv) {
  if (argc == 1) {
    fanmill::site::PrintTable();
    return 0;
  }
  uint32_t first = 0;
  uint32_t last = 0;
  if (argc > 3 || !absl::SimpleAtoi(argv[1], &first) || !absl::SimpleAtoi(argv[argc - 1], &last)) {
    std::fputs("usage: site_sim [SEED | FIRST LAST]\n", stderr);
    return 2;
  }
  return fanmill::site::RunSeeds(first, last, argc == 2);
}
