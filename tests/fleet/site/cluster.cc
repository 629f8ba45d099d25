#include "tests/fleet/site/cluster.h"

#include <algorithm>

#include "lib/core/limits.h"

namespace fanmill::site {
namespace {

constexpr Duration kGoneListedFor = 30 * kMinute;

void AddGpus(uint32_t gpus, google::protobuf::RepeatedPtrField<pb::Amount>& items) {
  pb::Amount& amount = *items.Add();
  amount.set_name(fleet::kGpu);
  amount.set_count(gpus);
}

bool HasEnded(const Cluster::Batch& batch) { return batch.waiting.empty() && batch.running == 0; }

}  // namespace

Cluster::Cluster(const Plan& plan, Site& site) : plan_(plan), site_(site) {
  for (const BatchPlan& batch : plan.batches) {
    batches_.push_back({batch, {batch.tasks.begin(), batch.tasks.end()}});
  }
}

bool Cluster::IsDone() const { return std::ranges::all_of(batches_, HasEnded); }

void Cluster::Advance(Instant now) {
  now_ = now;
  for (const auto& [id, job] : site_.jobs()) {
    if (job.stage == Stage::kWorking && !workers_.contains(id)) Join(id, job);
  }
  for (auto each = workers_.begin(); each != workers_.end();) {
    auto& [id, worker] = *each;
    const auto job = site_.jobs().find(id);
    const bool has_job = job != site_.jobs().end() && job->second.stage == Stage::kWorking;
    if (has_job && Work(worker)) {
      ++each;
      continue;
    }
    Remove(worker, has_job);
    if (has_job) site_.OnWorkerLeft(id);
    each = workers_.erase(each);
  }
  while (!gone_.empty() && now - gone_.front().first > kGoneListedFor) gone_.pop_front();
}

void Cluster::Join(const std::string& id, const SiteJob& job) {
  pb::Member member;
  member.set_role(pb::WORKER);
  member.set_number(++last_number_);
  member.set_name(plan_.kind.WorkerOf(id));
  member.set_slots(job.shape.IsPlain() ? plan_.slots : 1);
  member.set_ready(true);
  if (job.shape.gpus > 0) AddGpus(job.shape.gpus, *member.mutable_offer()->mutable_items());
  workers_[id] = {member, job.shape.gpus, job.started + plan_.job_time, now_};
}

bool Cluster::Suits(const Worker& worker, const Batch& batch) const {  // R168
  const Duration cost = batch.plan.expected > Duration{0} ? batch.plan.expected : batch.mean;
  return !worker.member.draining() && worker.gpus >= batch.plan.shape.gpus &&
         now_ + cost < worker.job_end;
}

bool Cluster::Work(Worker& worker) {
  if (!worker.tasks.empty()) worker.idle_since = now_;
  std::erase_if(worker.tasks, [this](const Task& task) {
    if (now_ < task.end) return false;
    Batch& batch = batches_[task.batch];
    --batch.running;
    ++(task.length == Duration{0} ? batch.failed : batch.ok);
    const Duration length = std::max(task.length, Millis(1));
    batch.mean = batch.mean == Duration{0} ? length : (3 * batch.mean + length) / 4;
    return true;
  });
  if (now_ >= worker.job_end - fleet::kLastMinutes) worker.member.set_draining(true);
  while (worker.tasks.size() < worker.member.slots()) {
    Batch* next = nullptr;
    for (Batch& batch : batches_) {
      if (!HasArrived(batch) || batch.waiting.empty() || !Suits(worker, batch)) continue;
      if (next == nullptr || batch.running < next->running) next = &batch;
    }
    if (next == nullptr) break;
    const Duration length = next->waiting.front();
    next->waiting.pop_front();
    ++next->running;
    next->longest = std::max(next->longest, length);
    worker.tasks.push_back({static_cast<size_t>(next - batches_.data()), length, now_ + length});
  }
  worker.member.set_running(worker.tasks.size());
  if (!worker.tasks.empty()) return true;
  return !worker.member.draining() && now_ - worker.idle_since < plan_.idle_time;
}

void Cluster::Remove(Worker& worker, bool in_order) {
  for (const Task& task : worker.tasks) {
    --batches_[task.batch].running;
    batches_[task.batch].waiting.push_front(task.length);
  }
  worker.member.set_gone(true);
  worker.member.set_draining(false);
  worker.member.set_confirmed(in_order);
  gone_.emplace_back(now_, worker.member);
}

void Cluster::Drain(const std::string& name) {
  for (auto& [id, worker] : workers_) {
    if (worker.member.name() == name) worker.member.set_draining(true);
  }
}

pb::CommandReply Cluster::Status() const {
  pb::CommandReply status;
  status.set_revision(kRevision);
  for (const auto& [time, member] : gone_) {
    (*status.add_members() = member).set_silent_us((now_ - time).count());
  }
  for (const auto& [id, worker] : workers_) *status.add_members() = worker.member;
  for (size_t index = 0; index < batches_.size(); ++index) {
    const Batch& batch = batches_[index];
    if (!HasArrived(batch) || HasEnded(batch)) continue;
    pb::BatchState& state = *status.add_states();
    state.set_batch(index + 1);
    state.set_phase(pb::RUNNING);
    pb::BatchProgress& progress = *status.add_batches();
    progress.set_batch(state.batch());
    progress.set_started(true);
    progress.set_tasks(batch.plan.tasks.size());
    progress.set_ok(batch.ok);
    progress.set_failed(batch.failed);
    progress.set_outstanding(batch.running);
    progress.set_startable(batch.waiting.size());
    progress.set_expected_us(batch.plan.expected.count() * progress.tasks());
    progress.set_cost_us(batch.mean.count());
    progress.set_estimate_us(batch.plan.estimate.count());
    progress.set_age_us((now_ - kStart - batch.plan.arrives).count());
    if (batch.plan.shape.gpus > 0) {
      AddGpus(batch.plan.shape.gpus, *progress.mutable_needs()->mutable_items());
    }
    for (const auto& [id, worker] : workers_) {
      if (Suits(worker, batch)) progress.set_places(progress.places() + worker.member.slots());
    }
  }
  return status;
}

}  // namespace fanmill::site
