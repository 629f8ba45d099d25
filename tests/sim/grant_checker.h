// GrantChecker decides whether a task may start in its place: the worker suits it and has room for
// it, its grant matches its needs, and its batch is below --max-running. It does not use the
// product's own comparison of needs and offers. R163 to R165, R167, R168, R201, R240 to R243
#ifndef FANMILL_TESTS_SIM_GRANT_CHECKER_H_
#define FANMILL_TESTS_SIM_GRANT_CHECKER_H_

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "lib/core/local.h"
#include "tests/sim/checker.h"
#include "tests/sim/coverage.h"
#include "tests/sim/plan.h"
#include "tests/sim/scheduler.h"

namespace fanmill::sim {

class GrantChecker {
 public:
  using Place = std::pair<uint64_t, uint32_t>;  // a worker's incarnation, and a slot

  GrantChecker(const Scheduler& scheduler, const ClusterPlan& plan, Checker& checker,
               Coverage& coverage)
      : scheduler_(scheduler), plan_(plan), checker_(checker), coverage_(coverage) {}

  void OnWorker(uint64_t incarnation, uint32_t index);  // The process has started.
  void OnGone(uint64_t incarnation);
  void OnStart(Place place, const BatchPlan& batch, uint64_t task,
               const std::shared_ptr<const Grant>& grant);
  void OnEnd(Place place);
  void OnFailure(uint64_t incarnation, const BatchPlan& batch, uint64_t task, const Grant& grant);

 private:
  struct Worker {
    uint32_t index;
    Instant job_ends;
    std::map<std::string, std::map<uint64_t, Instant>> failed = {};  // by GPU and task
  };
  using Task = std::pair<uint32_t, uint64_t>;  // the index of a plan, and a task of it
  struct Running {
    Task task;
    std::shared_ptr<const Grant> grant;
  };

  // These return the broken rule, or null.
  const char* CheckRoom(uint64_t incarnation) const;
  const char* CheckItems(Place place);
  const char* CheckPins(Place place);
  const char* CheckTurns(const BatchPlan& batch, uint64_t task);
  const char* CheckLimit(const BatchPlan& batch);
  const char* CheckTime(const Worker& worker, const BatchPlan& batch, uint64_t task);
  const char* CheckRetry(const Worker& worker, const BatchPlan& batch, uint64_t task,
                         const Grant* grant);
  uint64_t MemoryMaxOf(const BatchPlan& batch, uint64_t task) const;
  bool MayHaveEnded(Task task) const;
  bool MayHaveForgotten() const;
  bool WasAnyCutOff() const;

  const Scheduler& scheduler_;
  const ClusterPlan& plan_;
  Checker& checker_;
  Coverage& coverage_;
  std::map<uint64_t, Worker> workers_;  // that live, by incarnation
  std::set<uint32_t> has_started_;      // indexes of workers
  std::set<uint32_t> has_run_;          // indexes of plans
  std::map<Place, Running> running_;
  std::multimap<Task, uint64_t> ended_on_;  // incarnations
  uint32_t ended_jobs_ = 0;
};

}  // namespace fanmill::sim

#endif  // FANMILL_TESTS_SIM_GRANT_CHECKER_H_
