// Simulates how one file spreads to many hosts. The sink's real rule chooses the sources, and the
// hosts report as a SharedDownload does. Links are flows with a rate, and a host passes on only
// whole pieces. R210
#ifndef FANMILL_TESTS_SIM_SPREAD_H_
#define FANMILL_TESTS_SIM_SPREAD_H_

#include <cstdint>
#include <vector>

#include "lib/core/instant.h"

namespace fanmill::sim {

struct SpreadHost {
  double up = 1;  // the rates of its link, as shares of the usual one
  double down = 1;
  Duration begins{0};
  Duration dies = Duration::max();
  bool has_file = false;  // from an earlier batch
  bool serves = true;
  bool is_open = true;   // false: a firewall drops the connections to it
  bool is_right = true;  // false: it sends wrong bytes
};

struct SpreadPlan {
  uint64_t pieces = 32;
  double bytes_per_second = 5e6;  // of the usual link, and of the sink's
  std::vector<SpreadHost> hosts;
  Duration sink_restarts = Duration::max();
  bool checks_invariants = true;
};

struct Spread {
  // When each host had the file; 0 if it died before, and Duration::max() if it never got it.
  std::vector<Duration> ends;
  double sink_files = 0;  // what the sink has sent, as a multiple of the file

  Duration LastEnd() const;
};

Spread SimulateSpread(const SpreadPlan& plan);

}  // namespace fanmill::sim

#endif  // FANMILL_TESTS_SIM_SPREAD_H_
