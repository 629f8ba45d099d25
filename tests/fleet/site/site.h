// Site: a scheduler and its nodes under a virtual clock. A job gets the first node that has room.
#ifndef FANMILL_TESTS_FLEET_SITE_SITE_H_
#define FANMILL_TESTS_FLEET_SITE_SITE_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "fleet/jobs/job.h"
#include "lib/core/random.h"
#include "tests/fleet/site/plan.h"

namespace fanmill::site {

enum class Stage {
  kQueued,
  kStarting,
  kWorking,
  kDeserted,  // its worker has left
  kHanging,
  kEnding,  // for ever, on a dead node
};

struct SiteJob {
  fleet::JobShape shape;
  std::vector<std::string> avoid;
  Instant due;  // the earliest start
  Stage stage = Stage::kQueued;
  size_t node = 0;
  Instant started = {};
};

class Site {
 public:
  using Jobs = std::map<std::string, SiteJob>;  // by id, which is in the order of submission

  explicit Site(const Plan& plan) : plan_(plan), random_(plan.seed), used_(plan.nodes.size()) {}

  void Advance(Instant now, Duration passed);
  void OnWorkerLeft(const std::string& id);

  // These four are the verbs of a scheduler script. A refusal gives no ids.
  std::vector<std::string> Submit(uint32_t count, const fleet::JobShape& shape,
                                  const std::vector<std::string>& avoid);
  std::optional<std::vector<fleet::Job>> List() const;
  void Cancel(const std::vector<std::string>& ids, bool only_waiting);
  fleet::JobLog Log(const std::string& id) const;

  const Jobs& jobs() const { return jobs_; }
  uint64_t Count(Stage stage) const;
  uint64_t QuotaLeft() const;
  uint64_t GoodRoom() const;  // for further jobs on good nodes
  bool IsListDown() const;
  uint64_t failures() const { return failures_; }
  uint64_t kills() const { return kills_; }  // those failures that came after a worker had joined

 private:
  NodeKind KindOf(size_t node) const;
  Instant DrawStart();
  void Place(const std::string& id, SiteJob& job);
  // Returns false if the job has ended.
  bool Run(const std::string& id, SiteJob& job, Duration passed);
  void End(const std::string& id);
  std::vector<fleet::Job> Listing() const;

  const Plan& plan_;
  Random random_;
  Instant now_ = kStart;
  Jobs jobs_;
  std::vector<uint32_t> used_;                         // the jobs on each node
  std::map<std::string, std::string> logs_;            // by id
  std::deque<std::pair<Instant, fleet::Job>> failed_;  // they stay in the list for a while
  std::deque<std::pair<Instant, std::vector<fleet::Job>>> lists_;  // the first is what List shows
  uint64_t last_id_ = 1'000'000;
  uint64_t failures_ = 0;
  uint64_t kills_ = 0;
};

}  // namespace fanmill::site

#endif  // FANMILL_TESTS_FLEET_SITE_SITE_H_
