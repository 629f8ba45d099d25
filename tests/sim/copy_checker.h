// CopyChecker: what must hold for tasks that run in two places. When a batch ends, no copy of its
// tasks runs on a reachable worker, and no copy that started last was stopped as a duplicate.
#ifndef FANMILL_TESTS_SIM_COPY_CHECKER_H_
#define FANMILL_TESTS_SIM_COPY_CHECKER_H_

#include <cstdint>
#include <map>
#include <set>
#include <utility>

#include "tests/sim/checker.h"
#include "tests/sim/coverage.h"
#include "tests/sim/scheduler.h"

namespace fanmill::sim {

class CopyChecker {
 public:
  using Place = std::pair<uint64_t, uint32_t>;  // a worker's incarnation, and a slot

  CopyChecker(const Scheduler& scheduler, Checker& checker, Coverage& coverage)
      : scheduler_(scheduler), checker_(checker), coverage_(coverage) {}

  void OnStart(Place place, uint32_t batch, uint64_t task);
  void OnEnd(Place place) { running_.erase(place); }
  void OnStoppedAsCopy(Place place);
  void OnDied(uint64_t incarnation);
  void OnClockLeap(uint64_t incarnation, Duration leap);
  // The ventilator has received a report of this worker.
  void OnReport(uint64_t incarnation);
  // A cancel stops all attempts, even if the batch then turns out to be complete. R92
  void OnCancelDurable(uint32_t batch) { cancelled_.insert(batch); }
  void OnClosed(uint32_t batch, bool cancelled);
  // The ventilator has released these tasks of a batch with Order.after_each.
  void OnReleased(uint32_t batch, const RangeSet& tasks);

 private:
  using Task = std::pair<uint32_t, uint64_t>;  // a batch, and a task of it
  struct Copy {
    Task task;
    Instant started;
    Duration delay;  // of its start after that of the copy before, as its reported age shows it
  };
  struct Start {
    Place place;
    Instant at;
  };
  struct Contact {
    Instant since;  // without a long gap
    Instant last;
  };

  const Scheduler& scheduler_;
  Checker& checker_;
  Coverage& coverage_;
  std::map<Place, Copy> running_;
  std::map<Task, Start> last_start_;
  std::set<Task> cut_short_;  // their last copy was stopped
  std::map<uint64_t, Contact> contacts_;
  std::set<uint32_t> cancelled_;
  std::set<uint32_t> closed_;
};

}  // namespace fanmill::sim

#endif  // FANMILL_TESTS_SIM_COPY_CHECKER_H_
