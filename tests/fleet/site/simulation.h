// Runs the real Allocation at a simulated site, as `fanmill allocate` and `fanmill down` would.
#ifndef FANMILL_TESTS_FLEET_SITE_SIMULATION_H_
#define FANMILL_TESTS_FLEET_SITE_SIMULATION_H_

#include <cstddef>
#include <cstdint>
#include <string>

#include "tests/fleet/site/plan.h"

namespace fanmill::site {

struct Outcome {
  std::string violation;     // the first rule of the Checker that broke; empty: none
  Duration done = kForEver;  // when the last task ended
  size_t workers = 0;        // the most at one time
  Duration grown{0};         // when the fleet first had so many
  uint64_t jobs = 0;
  uint64_t refusals = 0;
  Duration quota_unused{0};  // the longest time from a free place under a full quota to its use
};

// `traces`: print each submission, and each change of the report.
Outcome Simulate(const Plan& plan, bool traces = false);

}  // namespace fanmill::site

#endif  // FANMILL_TESTS_FLEET_SITE_SIMULATION_H_
