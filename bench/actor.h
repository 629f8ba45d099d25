// An Actor runs one node under the virtual clock, and can measure the CPU time of its steps.
#ifndef FANMILL_BENCH_ACTOR_H_
#define FANMILL_BENCH_ACTOR_H_

#include <time.h>

#include <algorithm>
#include <functional>
#include <memory>
#include <utility>

#include "lib/core/node.h"
#include "tests/sim/scheduler.h"

namespace fanmill::bench {

inline double ThreadSeconds() {
  timespec spent{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &spent);
  return static_cast<double>(spent.tv_sec) + static_cast<double>(spent.tv_nsec) / 1e9;
}

class Actor {
 public:
  using Route = std::function<void(const Outgoing&)>;

  Actor(sim::Scheduler& scheduler, std::unique_ptr<Node> node, Route route)
      : scheduler_(scheduler), node_(std::move(node)), route_(std::move(route)) {}

  void Start() {
    Step([this](Outbox& outbox) { node_->Start(scheduler_.now(), outbox); });
  }
  void Give(PeerId from, const Message& message) {
    Step([&](Outbox& outbox) { node_->Handle(scheduler_.now(), from, message, outbox); });
  }
  void Measure() { measured_ = true; }
  double cpu_s() const { return cpu_s_; }

 private:
  template <class Act>
  void Step(const Act& act) {
    Outbox outbox;
    const double begin = measured_ ? ThreadSeconds() : 0;
    act(outbox);
    const Instant due = node_->NextDeadline();
    if (measured_) cpu_s_ += ThreadSeconds() - begin;
    for (const Outgoing& outgoing : outbox.Take()) route_(outgoing);
    WakeAt(due);
  }
  void WakeAt(Instant due) {
    if (due >= armed_) return;  // who wakes too early asks again
    armed_ = std::max(due, scheduler_.now());
    scheduler_.At(armed_, [this, at = armed_] { Wake(at); });
  }
  void Wake(Instant at) {
    if (at != armed_) return;
    armed_ = kNever;
    const Instant due = node_->NextDeadline();
    if (due > at) return WakeAt(due);
    Step([&](Outbox& outbox) { node_->Tick(at, outbox); });
  }

  sim::Scheduler& scheduler_;
  const std::unique_ptr<Node> node_;
  const Route route_;
  Instant armed_ = kNever;
  bool measured_ = false;
  double cpu_s_ = 0;
};

}  // namespace fanmill::bench

#endif  // FANMILL_BENCH_ACTOR_H_
