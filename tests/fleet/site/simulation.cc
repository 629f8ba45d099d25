#include "tests/fleet/site/simulation.h"

#include <algorithm>
#include <cstdio>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "fleet/jobs/allocation.h"
#include "fleet/jobs/job_removal.h"
#include "tests/fleet/site/checker.h"
#include "tests/fleet/site/cluster.h"
#include "tests/fleet/site/site.h"

namespace fanmill::site {
namespace {

constexpr Duration kTick = Seconds(5);  // the longest time between two looks of `fanmill allocate`
constexpr Duration kListRetry = Seconds(30);
constexpr Duration kSubmitTimeout = Seconds(10);

class Simulation {
 public:
  Simulation(const Plan& plan, bool traces) : plan_(plan), traces_(traces) {}

  Outcome Run() {
    StartAllocator();
    while (now_ - kStart < plan_.down && !cluster_.IsDone()) {
      Tick();
      const Duration since_death = now_ - kStart - plan_.allocator_dies;
      if (since_death >= Duration{0} && since_death < kTick) StartAllocator();
      Measure();
      if (now_ >= look_due_) Look();
      checker_.Check(now_, kTick);
      if (checker_.NeedsReason()) checker_.CheckReason(allocation_->Report(now_));
    }
    if (cluster_.IsDone()) outcome_.done = now_ - kStart;
    Down();
    outcome_.violation = checker_.violation();
    return outcome_;
  }

 private:
  void Tick() {
    now_ += kTick;
    site_.Advance(now_, kTick);
    cluster_.Advance(now_);
  }

  void StartAllocator() {
    const auto read_log = [this](const std::string& id) { return site_.Log(id); };
    auto next = std::make_unique<fleet::Allocation>(fleet::AllocationOptions{
        plan_.workers_max, plan_.job_time, "login:21000", read_log, {}, plan_.kind});
    if (allocation_ != nullptr) next->Resume(now_, allocation_->Possible());
    allocation_ = std::move(next);
    checker_.OnNewAllocator();
    Trace("the allocator starts");
  }

  void Look() {
    std::optional<std::vector<fleet::Job>> queue;
    if (allocation_->NeedsQueue(now_)) {
      queue = site_.List();
      if (!queue.has_value()) {
        look_due_ = now_ + kListRetry;
        return Trace("the list fails");
      }
    }
    const fleet::Allocation::Step step =
        allocation_->Next(now_, queue.has_value() ? &*queue : nullptr, cluster_.Status());
    site_.Cancel(step.abandon, false);
    site_.Cancel(step.unseen, false);
    site_.Cancel(step.cancel, true);
    if (!step.drain.empty()) cluster_.Drain(step.drain);
    if (step.submit > 0) Submit(step);
    if (traces_) Trace(absl::StrJoin(allocation_->Report(now_).summary, " | "));
  }

  void Submit(const fleet::Allocation::Step& step) {
    const std::vector<std::string> ids = site_.Submit(step.submit, step.shape, step.avoid);
    Trace(absl::StrCat("the site accepts ", ids.size(), " of ", step.submit, " jobs"));
    checker_.OnSubmission(step.shape, ids.size());
    outcome_.jobs += ids.size();
    if (ids.empty()) {
      ++outcome_.refusals;
      return allocation_->OnSubmitFailed(now_, plan_.kind.ProblemOf("refused", "over quota", ""));
    }
    if (site_.QuotaLeft() == 0) last_full_ = now_;
    if (plan_.loses_reply_of > 0 && ++submissions_ % plan_.loses_reply_of == 0) {
      look_due_ = now_ + kSubmitTimeout;
      return allocation_->OnSubmitFailed(look_due_, plan_.kind.ProblemOf("refused", "timeout", ""));
    }
    allocation_->OnSubmitted(now_, ids);
  }

  // A `down` whose list fails reports that, and the user repeats it.
  void Down() {
    fleet::JobRemoval removal(now_, plan_.kind, allocation_->Possible());
    for (bool goes_on = true; goes_on; Tick()) {
      const std::optional<std::vector<fleet::Job>> queue = site_.List();
      if (!queue.has_value()) continue;
      const fleet::JobRemoval::Step step = removal.Next(now_, *queue);
      site_.Cancel(step.unlisted, false);
      site_.Cancel(step.cancel, false);
      removal.OnCancelled(step.cancel);
      goes_on = step.state == fleet::JobRemoval::State::kGoesOn;
    }
    checker_.CheckAfterDown();
  }

  void Measure() {
    if (cluster_.workers() > outcome_.workers) {
      outcome_.workers = cluster_.workers();
      outcome_.grown = now_ - kStart;
    }
    if (site_.QuotaLeft() == 0) last_full_ = now_;
    outcome_.quota_unused = std::max(outcome_.quota_unused, now_ - last_full_.value_or(now_));
  }

  void Trace(const std::string& line) {
    if (!traces_ || std::exchange(traced_, line) == line) return;
    std::puts(absl::StrCat((now_ - kStart) / Seconds(1), " s: ", line).c_str());
  }

  const Plan& plan_;
  const bool traces_;
  Site site_{plan_};
  Cluster cluster_{plan_, site_};
  Checker checker_{plan_, site_, cluster_};
  std::unique_ptr<fleet::Allocation> allocation_;
  Instant now_ = kStart;
  Instant look_due_ = kStart;
  std::optional<Instant> last_full_;  // of the quota
  uint64_t submissions_ = 0;
  std::string traced_;
  Outcome outcome_;
};

}  // namespace

Outcome Simulate(const Plan& plan, bool traces) { return Simulation(plan, traces).Run(); }

}  // namespace fanmill::site
