#include "fleet/jobs/known_jobs.h"

#include <algorithm>
#include <set>
#include <string_view>

#include "fleet/supervisor/restarts.h"

namespace fanmill::fleet {
namespace {

constexpr Duration kListEvery = Seconds(30);
constexpr Duration kListAfterChange = Seconds(5);
constexpr Duration kChangeLasts = Seconds(60);
constexpr Duration kUnlistedMax = Seconds(65);
constexpr Duration kLookGapMax = Seconds(10);  // after a longer one, workers reconnect first

bool IsOver(const Job& job) {
  return job.phase == JobPhase::kEnding || job.phase == JobPhase::kEnded;
}

JobWorker WorkerStateOf(const KnownJob& known) {
  if (known.member == nullptr) return known.IsAlive() ? JobWorker::kSilent : known.worker;
  if (!known.member->gone()) return JobWorker::kAlive;
  if (known.requeued && !known.HasJoined()) return JobWorker::kNone;  // It is the earlier worker.
  if (HasLeftInOrder(*known.member)) return JobWorker::kLeft;
  return known.member->death().empty() ? JobWorker::kSilent : JobWorker::kDied;
}

bool RunsWithoutWorker(const KnownJob& known) {
  return !known.HasJoined() && known.job.phase == JobPhase::kRunning;
}

void SeeStart(Duration passed, KnownJob& known) {
  if (!known.HasJoined()) {
    const bool has_node = known.job.phase != JobPhase::kWaiting || !known.job.node.empty();
    known.starting = has_node ? known.starting + passed : Duration{0};
  }
  if (!RunsWithoutWorker(known)) {
    known.calling.reset();
  } else if (known.calling.has_value()) {
    known.calling = passed > kLookGapMax ? Duration{0} : *known.calling + passed;
  }
}

}  // namespace

uint64_t KnownJobs::PlacesTaken() const {
  return jobs_.size() + std::ranges::count_if(dropped_, [](const auto& entry) {
           return entry.second.known.job.phase != JobPhase::kFailed;
         });
}

std::vector<std::string> KnownJobs::Ids() const {
  std::vector<std::string> ids;
  ids.reserve(jobs_.size() + dropped_.size());
  for (const auto& [id, known] : jobs_) ids.push_back(id);
  for (const auto& [id, dropped] : dropped_) ids.push_back(id);
  return ids;
}

void KnownJobs::Add(Instant now, const std::string& id, const JobShape& shape) {
  dropped_.erase(id);
  jobs_[id] = {.job = {.id = id, .shape = shape},
               .submitted = now,
               .is_new = true,
               .is_listed = kind_.ListLag() == Duration{0}};
}

void KnownJobs::Remember(Instant now, const std::string& id) {
  dropped_[id] = {{.job = {id}, .submitted = now, .is_listed = kind_.ListLag() == Duration{0}},
                  now + kind_.ListLag()};
}

void KnownJobs::Drop(Instant now, const std::string& id) {
  KnownJob known = std::move(jobs_.extract(id).mapped());
  if (known.is_listed && IsOver(known.job)) {
    ++freed_;
    return;
  }
  const bool may_lag = !known.is_listed && !known.HasJoined();
  const Instant due = may_lag ? known.submitted + kUnlistedMax : now;
  if (!std::exchange(known.was_dropped, true)) ListSoon();
  dropped_[id] = {std::move(known), due};
}

void KnownJobs::Restore(const std::string& id) {
  jobs_[id] = std::move(dropped_.extract(id).mapped().known);
}

bool KnownJobs::NeedsList(Instant now) const {
  if (!listed_.has_value()) return true;
  if (jobs_.empty() && dropped_.empty()) return false;
  const bool is_due = std::ranges::any_of(dropped_, [now](const auto& entry) {
    return !entry.second.known.is_listed && now >= entry.second.due;
  });
  return now - *listed_ >= (is_changing_ || is_due ? kListAfterChange : kListEvery);
}

KnownJobs::News KnownJobs::SeeQueue(Instant now, const std::vector<Job>& queue) {
  listed_ = now;
  is_changing_ = false;
  News news;
  std::set<std::string_view> listed;
  for (const Job& job : queue) {
    listed.insert(job.id);
    if (!jobs_.contains(job.id)) {
      if (IsOver(job)) continue;
      if (dropped_.contains(job.id) && dropped_[job.id].known.was_dropped) {
        Restore(job.id);
      } else {
        dropped_.erase(job.id);
        jobs_[job.id] = {.job = job, .submitted = now};
        news.found.push_back(job.shape);
      }
    }
    SeeListed(job, jobs_[job.id]);
  }
  for (auto& [id, known] : jobs_) {
    if (!listed.contains(id)) SeeUnlisted(now, known);
  }
  freed_ += std::erase_if(dropped_, [&](const auto& entry) {
    const auto& [id, dropped] = entry;
    if (listed.contains(id)) return true;
    if (now < dropped.due) return false;
    if (!dropped.known.is_listed) news.unseen.push_back(id);
    return true;
  });
  return news;
}

void KnownJobs::SeeListed(const Job& job, KnownJob& known) {
  if (job.phase == JobPhase::kEnding && known.job.phase != job.phase) ListSoon();
  const bool had_ended = known.job.phase == JobPhase::kEnded;
  const std::string node = job.node.empty() && IsOver(job) ? known.job.node : job.node;
  // The site or the user may have replaced the comment, so the first shape stays.
  known.job = {job.id, job.phase, node, job.reason, known.job.shape, job.problem};
  if (!std::exchange(known.is_listed, true) && had_ended) lag_ = kUnlistedMax;
  if (job.phase != JobPhase::kWaiting || known.IsAlive()) return;
  // A pod fetches its image, or fails to.
  if (!job.node.empty() && known.starting < kChangeLasts) ListSoon();
  // A scheduler may stop a job and put it back in the queue.
  if (known.HasJoined()) {
    known = {.job = known.job, .submitted = *listed_, .is_listed = true, .requeued = true};
  }
  known.is_new = true;
}

void KnownJobs::SeeUnlisted(Instant now, KnownJob& known) {
  Job& job = known.job;
  if (job.phase == JobPhase::kEnded) return;
  if (!known.is_listed && now < known.submitted + lag_) return ListSoon();
  job = {job.id, JobPhase::kEnded, job.node,
         job.phase == JobPhase::kWaiting ? kCancelledReason : "", job.shape};
}

void KnownJobs::SeeWorkers(Instant now, Duration passed, const pb::CommandReply& status) {
  const WorkersByName workers(&status.members());
  std::vector<std::string> joined;
  for (const auto& [id, dropped] : dropped_) {
    const pb::Member* const member = workers.Find(kind_.WorkerOf(id));
    if (member != nullptr && !member->gone() && !dropped.known.HasJoined()) joined.push_back(id);
  }
  for (const std::string& id : joined) Restore(id);
  for (auto& [id, known] : jobs_) {
    known.member = workers.Find(kind_.WorkerOf(id));
    SeeWorker(passed, known);
    SeeStart(passed, known);
  }
  if (listed_ == now) ReadLogs(now);
}

void KnownJobs::SeeWorker(Duration passed, KnownJob& known) {
  const JobWorker before = std::exchange(known.worker, WorkerStateOf(known));
  if (!known.HasJoined()) return;
  Job& job = known.job;
  if (job.phase == JobPhase::kWaiting && known.member != nullptr) {
    job = {job.id, JobPhase::kRunning, job.node.empty() ? known.member->host() : job.node, "",
           job.shape};
  }
  if (before == JobWorker::kNone) {  // It was not cancelled after all.
    known.was_dropped = false;
    if (job.reason == kCancelledReason) job.reason.clear();
  }
  const bool is_same = known.worker == before;
  const bool is_deserted = is_same && !known.IsAlive() && job.phase != JobPhase::kSuspended;
  known.deserted = is_deserted ? known.deserted + passed : Duration{0};
  if (known.IsAlive()) {
    known.is_draining = known.member->draining();
    if (is_same) known.worked += passed;
  } else if (!is_same || (known.HasWorkerEnded() && is_deserted && known.deserted < kChangeLasts)) {
    ListSoon();
  }
}

// The setup commands before a worker may take any time, so its call begins with its log.
void KnownJobs::ReadLogs(Instant now) {
  std::vector<KnownJob*> starting;
  for (auto& [id, known] : jobs_) {
    if (RunsWithoutWorker(known) && !known.calling.has_value()) starting.push_back(&known);
  }
  std::ranges::stable_sort(starting, {}, &KnownJob::log_read);
  starting.resize(std::min(starting.size(), kLogsPerLookMax));
  for (KnownJob* known : starting) {
    known->log_read = now;
    if (read_log_(known->job.id).HasWorkerStarted()) known->calling = Duration{0};
  }
}

}  // namespace fanmill::fleet
