// Checker: compares the requests of a fleet with the truth of its site. It sees nothing of the
// Allocation but its submissions and its report.
#ifndef FANMILL_TESTS_FLEET_SITE_CHECKER_H_
#define FANMILL_TESTS_FLEET_SITE_CHECKER_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "fleet/jobs/job_report.h"
#include "tests/fleet/site/cluster.h"
#include "tests/fleet/site/site.h"

namespace fanmill::site {

class Checker {
 public:
  Checker(const Plan& plan, const Site& site, const Cluster& cluster)
      : plan_(plan), site_(site), cluster_(cluster) {
    for (const BatchPlan& batch : plan.batches) shapes_[batch.shape] = {};
  }

  void Check(Instant now, Duration passed);
  // Returns true if the fleet has been too small for so long that its report must give a reason.
  bool NeedsReason() const;
  void CheckReason(const fleet::JobReport& report);
  // `jobs`: 0 for a refusal.
  void OnSubmission(const fleet::JobShape& shape, uint64_t jobs);
  void OnNewAllocator();
  void CheckAfterDown();

  // Returns the first broken rule, or nothing.
  const std::string& violation() const { return violation_; }

 private:
  struct ShapeHistory {
    Duration starved{0};                       // for which a useful job has not been requested
    std::optional<Instant> trying_since = {};  // the first submission since a worker last joined
    bool has_had_setback = false;              // since then
    bool has_worker = false;
    uint64_t fruitless = 0;   // jobs and refusals since then, at a site that could run none
    Duration with_worker{0};  // in that time
    uint64_t failures_before = 0;
  };

  bool IsProof(const SiteJob& job) const;
  void SeeWorkers(Duration passed);
  bool WouldRunUsefulJob(const fleet::JobShape& shape, bool has_worker) const;
  Duration PatienceFor(const ShapeHistory& history) const;
  void Require(bool holds, const char* rule);

  const Plan& plan_;
  const Site& site_;
  const Cluster& cluster_;
  Instant now_ = kStart;
  Instant watched_since_ = kStart;  // by one allocator, with lists that work
  uint64_t allocators_ = 0;
  std::map<fleet::JobShape, ShapeHistory> shapes_;
  std::set<std::string> joined_;  // jobs
  std::string violation_;
};

}  // namespace fanmill::site

#endif  // FANMILL_TESTS_FLEET_SITE_CHECKER_H_
