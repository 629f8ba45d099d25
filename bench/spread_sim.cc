// Prints how long a file of 5 GB takes to 1,000 hosts with links of 1 Gbit/s, under a virtual
// clock.
#include <cstdio>

#include "lib/core/limits.h"
#include "tests/sim/spread.h"

int main() {
  using fanmill::sim::SimulateSpread;
  fanmill::sim::SpreadPlan plan;
  plan.pieces = 5'000'000'000 / fanmill::kPieceBytesMax;
  plan.bytes_per_second = 125e6;
  plan.checks_invariants = false;
  const auto seconds = [](const auto& spread) {
    return static_cast<double>(spread.LastEnd().count()) / 1e6;
  };
  const auto show = [](const char* work, double own, const char* peer, double other,
                       const char* unit) {
    std::printf("| %s | %.3g %s | %s | %.3g %s | %.3g |\n", work, own, unit, peer, other, unit,
                own / other);
  };
  plan.hosts.resize(1);
  const double one = seconds(SimulateSpread(plan));
  plan.hosts.resize(1000);
  const fanmill::sim::Spread all = SimulateSpread(plan);
  for (size_t i = 0; i < plan.hosts.size(); i += 9) {
    for (const size_t dead : {i, i + 1, i + 4}) {
      if (dead < plan.hosts.size()) plan.hosts[dead].dies = fanmill::Seconds(20);
    }
  }
  std::puts("| work | Fanmill | peer | its figure | Fanmill / peer |\n|---|---|---|---|---|");
  show("simulated: 5 GB to 1,000 hosts at 1 Gbit/s", seconds(all), "one host", one, "s");
  show("simulated: the bytes that the sink sends", 5 * all.sink_files, "the file", 5, "GB");
  show("simulated: a third of those hosts die", seconds(SimulateSpread(plan)), "none dies",
       seconds(all), "s");
}
