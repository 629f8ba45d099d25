#include "tests/fleet/site/site.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace fanmill::site {
namespace {

using fleet::JobPhase;

constexpr Duration kFailsAfter = Seconds(3);
constexpr Duration kKillsAfter = Seconds(20);  // from the start of the worker

std::string NodeName(size_t node) { return absl::StrCat("n", node); }

JobPhase PhaseOf(Stage stage) {
  if (stage == Stage::kQueued || stage == Stage::kHanging) return JobPhase::kWaiting;
  return stage == Stage::kEnding ? JobPhase::kEnding : JobPhase::kRunning;
}

}  // namespace

void Site::Advance(Instant now, Duration passed) {
  now_ = now;
  std::vector<std::string> ended;
  for (auto& [id, job] : jobs_) {
    if (job.stage != Stage::kQueued && !Run(id, job, passed)) ended.push_back(id);
  }
  for (const std::string& id : ended) End(id);
  for (auto& [id, job] : jobs_) {
    if (job.stage == Stage::kQueued && now >= job.due) Place(id, job);
  }
  while (!failed_.empty() && now - failed_.front().first > kMinute) failed_.pop_front();
  if (plan_.list_lag == Duration{0}) return;
  lists_.emplace_back(now, Listing());
  while (now - lists_.front().first > plan_.list_lag) lists_.pop_front();
}

NodeKind Site::KindOf(size_t node) const {
  const bool is_broken = now_ - kStart >= plan_.breaks && now_ - kStart < plan_.recovers;
  return is_broken ? NodeKind::kFails : plan_.nodes[node];
}

Instant Site::DrawStart() {
  return now_ + plan_.queue_wait + Micros(random_.Uniform(plan_.queue_spread.count() + 1));
}

// A script only prefers other nodes to those that it should avoid.
void Site::Place(const std::string& id, SiteJob& job) {
  for (const bool avoids : {plan_.heeds_avoid, false}) {
    for (size_t node = 0; node < used_.size(); ++node) {
      if (used_[node] == plan_.jobs_per_node) continue;
      if (avoids && std::ranges::count(job.avoid, NodeName(node)) > 0) continue;
      ++used_[node];
      job.node = node;
      job.started = now_;
      const bool hangs = KindOf(node) == NodeKind::kHangs || KindOf(node) == NodeKind::kDead;
      job.stage = hangs ? Stage::kHanging : Stage::kStarting;
      if (hangs) ++failures_;
      if (!hangs) logs_[id] = "loading modules";
      return;
    }
  }
}

bool Site::Run(const std::string& id, SiteJob& job, Duration passed) {
  const Duration age = now_ - job.started;
  const NodeKind kind = KindOf(job.node);
  if (job.stage == Stage::kHanging && kind == NodeKind::kDead && age >= kMinute) {
    job.stage = Stage::kEnding;
  }
  if (job.stage == Stage::kHanging || job.stage == Stage::kEnding) return true;
  const bool fails = job.stage == Stage::kStarting && kind == NodeKind::kFails;
  if (fails ? age >= kFailsAfter : kind == NodeKind::kKills && age >= plan_.setup + kKillsAfter) {
    if (!fails) ++kills_;
    ++failures_;
    failed_.emplace_back(now_,
                         fleet::Job{id, JobPhase::kEnded, NodeName(job.node), "FAILED", job.shape});
    return false;
  }
  if (job.stage == Stage::kStarting && !fails && age >= plan_.setup) {
    job.stage = Stage::kWorking;
    logs_[id] = "level=info event=started version=1";
  }
  if (age >= plan_.job_time) return false;
  const bool is_preempted = plan_.preempts_every > Duration{0} &&
                            Micros(random_.Uniform(plan_.preempts_every.count())) < passed;
  if (!is_preempted) return true;
  if (!plan_.requeues) {
    if (job.stage == Stage::kStarting) ++failures_;
    return false;
  }
  --used_[job.node];
  job = {job.shape, job.avoid, DrawStart()};
  return true;
}

void Site::End(const std::string& id) {
  const SiteJob job = std::move(jobs_.extract(id).mapped());
  if (job.stage != Stage::kQueued) --used_[job.node];
}

void Site::OnWorkerLeft(const std::string& id) {
  if (!plan_.has_sidecar) return End(id);
  jobs_.at(id).stage = Stage::kDeserted;
}

std::vector<std::string> Site::Submit(uint32_t count, const fleet::JobShape& shape,
                                      const std::vector<std::string>& avoid) {
  std::vector<std::string> ids;
  if (count > QuotaLeft() && !plan_.admits_part) return ids;
  while (ids.size() < count && QuotaLeft() > 0) {
    ids.push_back(absl::StrCat(++last_id_));
    jobs_[ids.back()] = {shape, avoid, DrawStart()};
  }
  return ids;
}

std::vector<fleet::Job> Site::Listing() const {
  std::vector<fleet::Job> list;
  list.reserve(jobs_.size() + failed_.size());
  for (const auto& [id, job] : jobs_) {
    const std::string node = job.stage == Stage::kQueued ? "" : NodeName(job.node);
    list.push_back({id, PhaseOf(job.stage), node, "", job.shape});
  }
  for (const auto& [time, job] : failed_) list.push_back(job);
  return list;
}

bool Site::IsListDown() const { return (now_ - kStart) % kHour >= kHour - plan_.list_down; }

std::optional<std::vector<fleet::Job>> Site::List() const {
  if (IsListDown()) return std::nullopt;
  return lists_.empty() ? Listing() : lists_.front().second;
}

void Site::Cancel(const std::vector<std::string>& ids, bool only_waiting) {
  for (const std::string& id : ids) {
    if (!jobs_.contains(id)) continue;
    const JobPhase phase = PhaseOf(jobs_[id].stage);
    if (phase == JobPhase::kWaiting || (phase == JobPhase::kRunning && !only_waiting)) End(id);
  }
}

fleet::JobLog Site::Log(const std::string& id) const {
  const auto found = logs_.find(id);
  return found == logs_.end() ? fleet::JobLog{id} : fleet::JobLog{id, true, found->second};
}

uint64_t Site::Count(Stage stage) const {
  return std::ranges::count_if(jobs_,
                               [stage](const auto& job) { return job.second.stage == stage; });
}

uint64_t Site::QuotaLeft() const {
  const uint64_t used = jobs_.size() + (now_ - kStart < plan_.other_job_ends ? 1 : 0);
  return plan_.quota - std::min<uint64_t>(used, plan_.quota);
}

uint64_t Site::GoodRoom() const {
  uint64_t room = 0;
  for (size_t node = 0; node < used_.size(); ++node) {
    if (KindOf(node) == NodeKind::kGood) room += plan_.jobs_per_node - used_[node];
  }
  return room;
}

}  // namespace fanmill::site
