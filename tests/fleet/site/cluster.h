// Cluster: runs the batches of a plan in the jobs of a site, and gives the controller's status.
#ifndef FANMILL_TESTS_FLEET_SITE_CLUSTER_H_
#define FANMILL_TESTS_FLEET_SITE_CLUSTER_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "lib/client/status.h"
#include "tests/fleet/site/plan.h"
#include "tests/fleet/site/site.h"

namespace fanmill::site {

class Cluster {
 public:
  struct Batch {
    const BatchPlan& plan;
    std::deque<Duration> waiting;
    uint64_t running = 0;
    uint64_t ok = 0;
    uint64_t failed = 0;
    Duration longest{0};  // of the tasks that have started
    Duration mean{0};     // of the tasks that have ended; the newest count most
  };

  Cluster(const Plan& plan, Site& site);

  void Advance(Instant now);
  void Drain(const std::string& name);
  pb::CommandReply Status() const;

  const std::vector<Batch>& batches() const { return batches_; }
  bool HasArrived(const Batch& batch) const { return now_ - kStart >= batch.plan.arrives; }
  bool IsDone() const;
  size_t workers() const { return workers_.size(); }

 private:
  struct Task {
    size_t batch;
    Duration length;
    Instant end;
  };
  struct Worker {
    pb::Member member;
    uint32_t gpus;
    Instant job_end;
    Instant idle_since;
    std::vector<Task> tasks = {};
  };

  void Join(const std::string& id, const SiteJob& job);
  // Returns false if the worker leaves.
  bool Work(Worker& worker);
  void Remove(Worker& worker, bool in_order);
  bool Suits(const Worker& worker, const Batch& batch) const;

  const Plan& plan_;
  Site& site_;
  Instant now_ = kStart;
  std::vector<Batch> batches_;
  std::map<std::string, Worker> workers_;  // by job
  std::deque<std::pair<Instant, pb::Member>> gone_;
  uint32_t last_number_ = 0;
};

}  // namespace fanmill::site

#endif  // FANMILL_TESTS_FLEET_SITE_CLUSTER_H_
