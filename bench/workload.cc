#include "bench/workload.h"

#include <algorithm>
#include <cmath>
#include <functional>
#include <queue>

namespace fanmill::bench {
namespace {

constexpr double kMillisecond = 1000;
constexpr double kSecond = 1'000'000;
constexpr double kParetoShape = 1.5;  // a mean, and no variance

// In (0, 1].
double DrawUnit(Random& random) {
  return static_cast<double>((random.Next() >> 11) + 1) * 0x1.0p-53;
}

double DrawCost(Lengths lengths, Random& random) {
  switch (lengths) {
    case Lengths::kConstant:
      return (99 + 2 * DrawUnit(random)) * kMillisecond;  // no two clocks agree
    case Lengths::kExponential:
      return -std::log(DrawUnit(random)) * kSecond;
    case Lengths::kHeavyTailed:
      return std::min(100 * kMillisecond * std::pow(DrawUnit(random), -1 / kParetoShape),
                      20 * kSecond);
    case Lengths::kBimodal:
      return random.Uniform(20) == 0 ? 10 * kSecond : 100 * kMillisecond;
    case Lengths::kBimodalShort:
      return random.Uniform(20) == 0 ? 100 * kMillisecond : kMillisecond;
  }
  return 0;
}

}  // namespace

std::vector<uint32_t> DrawCosts(Lengths lengths, uint64_t tasks, Random& random) {
  std::vector<uint32_t> costs(tasks);
  for (uint32_t& cost : costs) {
    cost = static_cast<uint32_t>(std::max(DrawCost(lengths, random), 1.0));
  }
  return costs;
}

std::vector<Machine> EvenMachines(uint32_t workers, uint32_t slots) {
  return std::vector<Machine>(workers, Machine{slots, 1});
}

std::vector<Machine> UnevenMachines(uint32_t workers, Random& random) {
  std::vector<Machine> machines(workers);
  for (Machine& machine : machines) {
    machine.slots = 4 + static_cast<uint32_t>(random.Uniform(61));
    machine.speed = std::exp2(2 * DrawUnit(random) - 1);
  }
  return machines;
}

double LowerBound(const BatchLoad& batch, const std::vector<Machine>& machines) {
  double work = 0;
  for (const uint32_t cost : batch.costs_us) work += cost;
  double speed = 0;
  double fastest = 0;
  for (const Machine& machine : machines) {
    speed += machine.slots * machine.speed;
    fastest = std::max(fastest, machine.speed);
  }
  const uint32_t longest = *std::max_element(batch.costs_us.begin(), batch.costs_us.end());
  return std::max(work / speed, longest / fastest) / kSecond;
}

double ListSchedule(const BatchLoad& batch, const std::vector<Machine>& machines) {
  using Slot = std::pair<double, double>;  // free from, and how much longer tasks take there
  std::priority_queue<Slot, std::vector<Slot>, std::greater<>> slots;
  for (const Machine& machine : machines) {
    for (uint32_t slot = 0; slot < machine.slots; ++slot) slots.emplace(0, 1 / machine.speed);
  }
  std::vector<uint32_t> costs = batch.costs_us;
  if (batch.declared) std::sort(costs.begin(), costs.end(), std::greater<>());
  double end = 0;
  for (const uint32_t cost : costs) {
    const auto [free, slowness] = slots.top();
    slots.pop();
    slots.emplace(free + cost * slowness, slowness);
    end = std::max(end, free + cost * slowness);
  }
  return end / kSecond;
}

}  // namespace fanmill::bench
