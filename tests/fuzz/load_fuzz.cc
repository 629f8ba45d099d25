// The kernel's texts about load: each counter stays in its range, and each wait within the run
// time.
#include "lib/core/check.h"
#include "lib/os/process_stat.h"
#include "tests/fuzz/target.h"
#include "worker/process/load_estimate.h"

namespace fanmill::fuzz {

std::vector<std::string> Samples() {
  return {"1690237 18446744073709551615 2\n",
          "cpu  2 4 6 8 10 12 14 16 0 0\ncpu0 1 2 3 4 5 6 7 18446744073709551615 0 0\nintr 1\n",
          "nr_throttled 2\nthrottled_time 5000\nthrottled_usec 5\n",
          "workingset_refault_file 7\npswpin 18446744073709551615\n",
          "7 (a) b) R 1 7 7 0 -1 4194304 90 0 3 0 1 2 3 4 20 0 1 0 55 6 7 8 9 10 11 12 13 0\n"};
}

bool Holds(std::string_view input) {
  const std::optional<ThreadTimes> times = ParseSchedstat(input);
  const ThreadTimes known = times.value_or(ThreadTimes());
  const CpuTicks ticks = ParseCpuTicks(input, {0, 2});
  bool is_accepted = !ParseProcessStat(input).IsDead();
  for (const int64_t counter :
       {known.ran.count(), known.queued.count(), ticks.busy, ticks.stolen,
        ParseThrottled(input).value_or(Duration{0}).count(), ParseRefaults(input)}) {
    FANMILL_CHECK(counter >= 0 && counter <= kLoadCounterMax);
    is_accepted = is_accepted || counter > 0;
  }
  LoadRound round;
  round.weight = Micros(1000);
  round.batches[1].push_back({.runnable = 1, .times = times});
  FANMILL_CHECK(LoadEstimate().Add(round).at(0).load.cpu_wait_us() <= 1000);
  return is_accepted;
}

}  // namespace fanmill::fuzz
