// JobRemoval: which jobs `fanmill down` cancels after each list, and when it is done. A cancel
// fails for a job that has just ended, so only the next list shows a real failure. Pure.
#ifndef FANMILL_FLEET_JOBS_JOB_REMOVAL_H_
#define FANMILL_FLEET_JOBS_JOB_REMOVAL_H_

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "fleet/jobs/job.h"
#include "lib/core/instant.h"

namespace fanmill::fleet {

class JobRemoval {
 public:
  enum class State { kGoesOn, kDone, kStillEnding, kStillListed };
  struct Step {
    State state = State::kGoesOn;
    std::vector<std::string> cancel;
    std::vector<std::string> unlisted;  // the list may lag: cancel them, and ignore an error
    std::vector<std::string> left;      // the jobs that have not ended
  };

  JobRemoval(Instant now, const SchedulerKind& kind, PossibleJobs recorded)
      : complete_from_(recorded.may_lack_some ? now + kind.ListLag() : now),
        recorded_(std::move(recorded.ids)) {}

  Step Next(Instant now, const std::vector<Job>& queue) {
    Step step;
    std::set<std::string> listed;
    bool are_ending = true;
    for (const Job& job : queue) {
      listed.insert(job.id);
      if (!cancelled_.contains(job.id)) step.cancel.push_back(job.id);
      if (job.phase == JobPhase::kEnded) continue;
      step.left.push_back(job.id);
      are_ending = are_ending && job.phase == JobPhase::kEnding;
    }
    step.unlisted = std::exchange(recorded_, {});
    std::erase_if(step.unlisted, [&listed](const std::string& id) { return listed.contains(id); });
    const bool has_tried = ++lists_ > 2;
    if (now < complete_from_) return step;
    if (step.left.empty() && (step.cancel.empty() || has_tried)) {
      step.state = State::kDone;
    } else if (has_tried && now >= complete_from_ + kEndPatience) {
      step.state = are_ending ? State::kStillEnding : State::kStillListed;
    }
    return step;
  }

  void OnCancelled(const std::vector<std::string>& jobs) {
    cancelled_.insert(jobs.begin(), jobs.end());
  }

 private:
  static constexpr Duration kEndPatience = Seconds(10);

  const Instant complete_from_;  // an earlier list may lack jobs that the record lacks too
  std::vector<std::string> recorded_;
  std::set<std::string> cancelled_;
  int lists_ = 0;
};

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_JOBS_JOB_REMOVAL_H_
