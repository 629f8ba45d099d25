// GangChecker watches the parts of gangs, and decides how long they and their callers wait. A part
// behaves like a rank: it ends only if all its partners have started and none has broken off. A
// gang that is not stopped after a failure therefore never ends. R283 to R287
#ifndef FANMILL_TESTS_SIM_GANG_CHECKER_H_
#define FANMILL_TESTS_SIM_GANG_CHECKER_H_

#include <cstdint>
#include <map>
#include <string>

#include "tests/sim/checker.h"
#include "tests/sim/coverage.h"
#include "tests/sim/plan.h"
#include "tests/sim/scheduler.h"

namespace fanmill::sim {

class GangChecker {
 public:
  GangChecker(const Scheduler& scheduler, const ClusterPlan& plan, Checker& checker,
              Coverage& coverage)
      : scheduler_(scheduler), plan_(plan), checker_(checker), coverage_(coverage) {}

  void OnHanded(uint64_t incarnation, uint32_t machine, const BatchPlan& gang, uint64_t part,
                const v1::GangPlace& place);
  void OnPrepared(const BatchPlan& gang, uint64_t part);
  void OnStart(const BatchPlan& gang, uint64_t part);
  void OnEnd(const BatchPlan& gang, uint64_t part, bool is_ok);
  void OnGone(uint64_t incarnation);

  // Returns true if a task that has done its work still waits for its partners or for its callee.
  bool Waits(const BatchPlan& batch, uint64_t task);

  // Checks that each gang has succeeded, unless its plan has a reason to fail.
  void CheckFaultFree();

 private:
  enum class Stage { kHanded, kPrepared, kStarted, kSucceeded, kBrokenOff };
  struct Part {
    uint64_t incarnation = 0;
    Stage stage = Stage::kHanded;
    bool was_prepared = false;
  };
  struct Gang {
    v1::GangPlace place;
    std::map<uint64_t, Part> parts;

    bool Runs() const;
  };

  void Expect(bool holds, const BatchPlan& gang, const std::string& what);

  const Scheduler& scheduler_;
  const ClusterPlan& plan_;
  Checker& checker_;
  Coverage& coverage_;
  std::map<uint32_t, Gang> gangs_;  // by the index of the plan
};

}  // namespace fanmill::sim

#endif  // FANMILL_TESTS_SIM_GANG_CHECKER_H_
