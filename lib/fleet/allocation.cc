#include "lib/fleet/allocation.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "lib/core/count_text.h"

namespace fanmill::fleet {
namespace {

constexpr Duration kQueueEvery = Seconds(30);
constexpr Duration kPauseMax = 60 * kMinute;
constexpr uint64_t kJobsAtOnceMax = 1000;  // Slurm's default MaxArraySize is 1001
constexpr char kWorkerPrefix[] = "slurm-";

// "90 min", "4.5 h"
std::string AboutText(Duration duration) {
  const int64_t minutes = std::max<int64_t>((duration + kMinute - Micros(1)) / kMinute, 1);
  if (minutes < 120) return absl::StrCat(minutes, " min");
  const std::string hours = absl::StrFormat("%.1f", static_cast<double>(minutes) / 60);
  return absl::StrCat(hours.ends_with(".0") ? hours.substr(0, hours.size() - 2) : hours, " h");
}

uint64_t EndedOf(const client::BatchStatus& batch) {
  return batch.ok + batch.failed + batch.cancelled;
}

// The tasks that no worker has.
uint64_t WaitingOf(const client::BatchStatus& batch) {
  const uint64_t others = EndedOf(batch) + batch.outstanding;
  return batch.tasks > others ? batch.tasks - others : 0;
}

}  // namespace

std::string WorkerNameOf(const std::string& job) { return kWorkerPrefix + job; }

bool Allocation::NeedsQueue(Instant now) const {
  return !queue_seen_ || (!jobs_.empty() && now >= queue_due_);
}

uint64_t Allocation::Joined() const {
  return static_cast<uint64_t>(
      std::ranges::count_if(jobs_, [](const auto& entry) { return entry.second.joined; }));
}

Allocation::Step Allocation::Next(Instant now, const std::vector<Job>* queue,
                                  const client::ClusterStatus& status) {
  // A long time between two calls was a silent controller, or a machine that slept.
  const Duration passed = last_ == Instant{} ? Duration{0} : std::min(now - last_, kMinute);
  last_ = now;
  if (queue != nullptr) {
    SeeQueue(*queue);
    queue_due_ = After(now, kQueueEvery);
  }
  SeeWorkers(status);
  Step step;
  step.failed = DropEnded();
  const uint64_t joined = Joined();
  const uint64_t coming = jobs_.size() - joined;
  const uint64_t room = options_.workers_max - std::min<uint64_t>(joined, options_.workers_max);
  uint64_t wanted = WantedWorkers(status, passed);
  if (wanted > room) {
    wanted = room;
    why_enough_ = absl::StrCat("--max-workers allows ", CountText(options_.workers_max, "worker"));
  }
  if (!queue_seen_ || !step.failed.empty()) return step;
  if (coming > wanted) {
    step.cancel = TakeWaiting(coming - wanted);
  } else if (now >= retry_due_) {
    const uint64_t allowed = std::min({wanted, std::max<uint64_t>(proven_, 1), kJobsAtOnceMax});
    step.submit = static_cast<uint32_t>(allowed > coming ? allowed - coming : 0);
  }
  return step;
}

void Allocation::SeeQueue(const std::vector<Job>& queue) {
  queue_seen_ = true;
  for (auto& [id, job] : jobs_) job.listed = false;
  for (const Job& job : queue) {
    KnownJob& known = jobs_[job.id];
    known.listed = true;
    known.waiting = job.waiting;
    known.reason = job.reason;
    // Slurm may stop a job and put it back in the queue.
    if (job.waiting && std::exchange(known.joined, false)) known.requeued = true;
  }
}

void Allocation::SeeWorkers(const client::ClusterStatus& status) {
  std::map<std::string, KnownJob*> by_worker;
  for (auto& [id, job] : jobs_) by_worker[WorkerNameOf(id)] = &job;
  ready_slots_ = 0;
  ready_workers_ = 0;
  for (const client::MemberStatus& member : status.members) {
    if (member.role != "worker") continue;
    if (member.ready && !member.gone && !member.draining) {
      ready_slots_ += member.slots;
      ++ready_workers_;
    }
    const auto found = by_worker.find(member.name);
    if (found == by_worker.end() || found->second->joined) continue;
    KnownJob& job = *found->second;
    if (member.gone && job.requeued) continue;  // it was there the last time
    job.joined = true;
    job.waiting = false;
    slots_ = std::max(member.slots, 1u);
    ++proven_;
    failures_ = 0;
    retry_due_ = Instant{};
    failure_.clear();
  }
}

std::vector<std::string> Allocation::DropEnded() {
  std::vector<std::string> failed;
  for (const auto& [id, job] : jobs_) {
    if (!job.listed && !job.joined) failed.push_back(id);
  }
  std::erase_if(jobs_, [](const auto& entry) { return !entry.second.listed; });
  return failed;
}

// Without a known run time, two whole jobs without the end of a task show it.
bool Allocation::IsTooLong(const client::BatchStatus& batch, Duration passed) {
  Pace& pace = paces_[batch.batch];
  if (std::exchange(pace.ended, EndedOf(batch)) != EndedOf(batch)) pace.without_end = Duration{0};
  if (batch.outstanding > 0) pace.without_end += passed;
  std::string why;
  if (batch.cost > options_.job_time) {
    why = absl::StrCat("a task takes about ", AboutText(batch.cost));
  } else if (pace.without_end > 2 * options_.job_time) {
    why = absl::StrCat("no task has ended for ", AboutText(pace.without_end));
  } else {
    return false;
  }
  too_long_.push_back(absl::StrCat("batch ", batch.batch, " gets no jobs: ", why,
                                   ", and a job ends after ", AboutText(options_.job_time),
                                   ". Run fanmill up --slurm again with a longer --time"));
  return true;
}

// Enough workers for a minute of work in each slot, or a slot for each waiting task.
uint64_t Allocation::WantedWorkers(const client::ClusterStatus& status, Duration passed) {
  too_long_.clear();
  why_enough_.clear();
  std::erase_if(paces_, [&status](const auto& entry) {
    return std::ranges::none_of(status.batches, [&entry](const client::BatchStatus& batch) {
      return batch.batch == entry.first;
    });
  });
  uint64_t waiting = 0;
  double minutes = 0;
  uint32_t barrier = 0;  // workers without which a batch does not start
  for (const client::BatchStatus& batch : status.batches) {
    if (batch.ended || batch.held || batch.phase == "draining") continue;
    // Not for workers, but for the sink's disk or the submitter, for example.
    if (batch.phase == "running" && ready_slots_ > 0 && !batch.waiting.empty()) continue;
    if (IsTooLong(batch, passed)) continue;
    const uint64_t tasks = WaitingOf(batch);
    if (tasks > 0 && batch.phase == "forming") barrier = std::max(barrier, batch.min_workers);
    waiting += tasks;
    // The first minute of a batch shows whether its tasks are short.
    const Duration unknown = batch.age < kMinute ? Duration{0} : kMinute;
    const Duration cost = batch.cost > Duration{0} ? batch.cost : unknown;
    minutes += static_cast<double>(tasks + batch.outstanding) *
               (static_cast<double>(cost.count()) / static_cast<double>(kMinute.count()));
  }
  if (waiting == 0) {
    if (too_long_.empty()) why_enough_ = "no tasks are waiting for a worker";
    return 0;
  }
  const double more = std::max(minutes - ready_slots_, 0.0);
  uint64_t slots = more < static_cast<double>(waiting) ? static_cast<uint64_t>(more) : waiting;
  if (ready_slots_ == 0) slots = std::max<uint64_t>(slots, 1);
  const uint64_t for_barrier = barrier > ready_workers_ ? barrier - ready_workers_ : 0;
  const uint64_t workers = std::max((slots + slots_ - 1) / slots_, for_barrier);
  if (workers == 0) why_enough_ = "the workers need less than a minute for the waiting tasks";
  return workers;
}

std::vector<std::string> Allocation::TakeWaiting(uint64_t count) {
  std::vector<std::string> taken;
  for (const auto& [id, job] : jobs_) {
    if (job.waiting && taken.size() < count) taken.push_back(id);
  }
  for (const std::string& id : taken) jobs_.erase(id);
  return taken;
}

void Allocation::OnSubmitted(const std::vector<std::string>& jobs) {
  for (const std::string& id : jobs) jobs_[id] = KnownJob();
}

void Allocation::OnFailure(Instant now, std::string why) {
  proven_ = 0;
  const Duration pause = std::min(kMinute * (int64_t{1} << std::min(failures_, 6u)), kPauseMax);
  ++failures_;
  retry_due_ = After(now, pause);
  failure_ = std::move(why);
}

std::string Allocation::Describe(Instant now) const {
  uint64_t waiting = 0;
  std::string reason;
  for (const auto& [id, job] : jobs_) {
    if (!job.waiting) continue;
    ++waiting;
    if (reason.empty() && job.reason != "None") reason = job.reason;
  }
  const uint64_t joined = Joined();
  const uint64_t starting = jobs_.size() - joined - waiting;
  std::vector<std::string> parts = {CountText(joined, "worker")};
  if (starting > 0) parts.push_back(CountText(starting, "job") + " starting");
  if (waiting > 0) {
    parts.push_back(absl::StrCat(CountText(waiting, "job"), " in the queue",
                                 reason.empty() ? "" : absl::StrCat(" (", reason, ")")));
  }
  std::vector<std::string> lines = {absl::StrJoin(parts, ", ")};
  if (!failure_.empty()) {
    lines.push_back(absl::StrCat(
        failure_,
        now < retry_due_ ? absl::StrCat("; next attempt in ", AboutText(retry_due_ - now)) : ""));
  }
  lines.insert(lines.end(), too_long_.begin(), too_long_.end());
  if (!why_enough_.empty()) lines.push_back(why_enough_);
  return absl::StrJoin(lines, "\n");
}

}  // namespace fanmill::fleet
