#include "ventilator/activity.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "lib/command/values.h"
#include "ventilator/intake/owners.h"
#include "ventilator/progress.h"

namespace fanmill::ventilator {
namespace {

struct TaskInSlot {
  Instant since;
  const Lane* lane;
  uint32_t slot;
  uint32_t batch;
  uint64_t task;
  uint32_t attempt;
  const std::string* items;
};

uint64_t AgeUs(Instant now, const TaskInSlot& task) {
  return static_cast<uint64_t>((now - task.since).count());
}

// Appends the tasks of the lane's last report, unless they are known to have ended.
void AddTasksOf(const Lane& lane, uint32_t only_batch, std::vector<TaskInSlot>& tasks) {
  for (const Lane::Running& running : lane.running) {
    const Chunk* chunk = lane.ChunkOf(running);
    if (chunk == nullptr || (only_batch != 0 && chunk->batch != only_batch)) continue;
    tasks.push_back({running.since, &lane, running.slot, chunk->batch, chunk->tasks[running.index],
                     chunk->attempt(running.index), &running.items});
  }
}

uint64_t SlotsFor(Instant now, const Mill& mill, const Lanes& lanes, const Batch& batch) {
  uint64_t slots = 0;
  for (const auto& [token, lane] : lanes.all()) {
    const bool stays = lane.ready && !lane.draining && !mill.IsLeaving(lane.number);
    if (!stays || !Suits(lane.offer, batch.needs)) continue;
    slots += std::min<uint64_t>(Places(lane.offer.amounts, batch.needs.amounts),
                                batch.hosts.Share(now, lane.host));
  }
  return batch.spec.max_running() == 0 ? slots
                                       : std::min<uint64_t>(slots, batch.spec.max_running());
}

void AddBusiest(Instant now, const Mill& mill, const Lanes& lanes, uint32_t only_batch,
                const std::vector<TaskInSlot>& tasks, pb::ActivityReply& reply) {
  std::map<uint32_t, pb::BatchActivity> running;
  for (const auto& [id, batch] : mill.active) {
    if (batch->life.IsRunning() && (only_batch == 0 || id == only_batch)) running[id].set_batch(id);
  }
  for (const TaskInSlot& task : tasks) {
    const auto found = running.find(task.batch);
    if (found == running.end()) continue;
    pb::BatchActivity& activity = found->second;
    activity.set_busy(activity.busy() + 1);
    activity.set_running_us(activity.running_us() + AgeUs(now, task));
  }
  std::vector<pb::BatchActivity*> order;
  order.reserve(running.size());
  for (auto& [id, activity] : running) order.push_back(&activity);
  std::ranges::stable_sort(order, [](auto* a, auto* b) { return a->busy() > b->busy(); });
  order.resize(std::min(order.size(), kActiveBatchesMax));
  for (pb::BatchActivity* activity : order) {
    activity->set_slots(SlotsFor(now, mill, lanes, *mill.Find(activity->batch())));
    reply.add_batches()->Swap(activity);
  }
}

void AddOwners(const Lanes& lanes, pb::ActivityReply& reply) {
  struct Held {
    double slots = 0;
    uint64_t memory_bytes = 0;
    std::map<std::string_view, uint32_t> items;
  };
  std::map<std::string_view, Held> by_owner;
  for (const auto& [token, lane] : lanes.all()) {
    if (!lane.ready || lane.cpus == 0) continue;
    // Short tasks use the slots that are busy, also if they fill only a part of their places.
    double places = 0;
    double spare = 0;
    for (const BatchWindows::Window& window : lane.windows.all()) {
      places += window.Places();
      spare += static_cast<double>(window.unfinished * window.cpus) - window.Places();
    }
    const double busy = static_cast<double>(std::min<uint64_t>(lane.slots, lane.cpus));
    const double spare_used = spare > 0 ? std::max(0.0, busy - places) / spare : 0;
    for (const BatchWindows::Window& window : lane.windows.all()) {
      if (window.unfinished == 0) continue;
      const Batch& batch = *window.shares->batch;
      Held& held = by_owner[batch.spec.owner()];
      const auto cpus = static_cast<double>(window.unfinished * window.cpus);
      held.slots +=
          window.Places() * std::min(1.0, busy / places) + (cpus - window.Places()) * spare_used;
      held.memory_bytes += window.memory_bytes;
      for (const auto& [name, count] : batch.needs.amounts.items) {
        if (name == batch.needs.amounts.shared) continue;
        held.items[name] += static_cast<uint32_t>(window.unfinished) * count;
      }
    }
    for (const Team& team : lane.teams) {  // R240
      if (team.members > 0) ++by_owner[team.owner->name].items[team.resource];
    }
  }
  std::vector<std::pair<std::string_view, Held>> order(by_owner.begin(), by_owner.end());
  std::ranges::stable_sort(order, {}, [](const auto& entry) { return -entry.second.slots; });
  order.resize(std::min(order.size(), kActiveOwnersMax));
  for (const auto& [name, held] : order) {
    pb::OwnerActivity& owner = *reply.add_owners();
    owner.set_owner(std::string(name));
    owner.set_slots(static_cast<uint64_t>(std::llround(held.slots)));
    owner.set_memory_bytes(held.memory_bytes);
    for (const auto& [resource, count] : held.items) {
      if (static_cast<size_t>(owner.items_size()) == kResourcesMax) break;
      pb::Amount& amount = *owner.add_items();
      amount.set_name(std::string(resource));
      amount.set_count(count);
    }
  }
}

void AddFirstValues(const Batch& batch, uint64_t task, pb::ActiveTask& active) {
  std::string digits;
  const std::string_view payload = batch.blocks.Payload(task, digits);
  std::vector<std::string_view> values;
  if (batch.spec.has_labels()) {
    values.push_back(payload.substr(0, payload.find('\n')));
  } else if (batch.spec.packed()) {
    values = UnpackValues(payload).value_or(values);
  }
  if (values.empty() && !payload.empty()) values.push_back(payload);
  size_t room = kActiveValueBytesMax;
  for (const std::string_view value : values) {
    if (room > 0) active.add_values(std::string(value.substr(0, room)));
    const size_t bytes = std::max<size_t>(value.size(), 1);
    if (bytes > room) return active.set_values_cut(true);
    room -= bytes;
  }
}

void AddOldest(Instant now, const Mill& mill, const Wire& wire, std::vector<TaskInSlot> tasks,
               pb::ActivityReply& reply) {
  const auto end = tasks.begin() + static_cast<ptrdiff_t>(std::min(tasks.size(), kActiveTasksMax));
  std::partial_sort(tasks.begin(), end, tasks.end(), [](const TaskInSlot& a, const TaskInSlot& b) {
    return std::tie(a.since, a.lane->number, a.slot, a.task) <
           std::tie(b.since, b.lane->number, b.slot, b.task);
  });
  reply.set_tasks_omitted(static_cast<uint64_t>(tasks.end() - end));
  tasks.erase(end, tasks.end());
  for (const TaskInSlot& task : tasks) {
    pb::ActiveTask& active = *reply.add_tasks();
    active.set_batch(task.batch);
    active.set_task(task.task);
    active.set_worker(task.lane->number);
    active.set_slot(task.slot);
    active.set_age_us(AgeUs(now, task));
    const Batch& batch = *mill.Find(task.batch);         // Only live batches have chunks.
    const bool is_known = task.task < batch.accepted();  // R113
    if (is_known) active.set_expected_us(batch.blocks.CostUs(task.task));
    if (!wire.envelope->activity_request().describe()) continue;
    active.set_attempt(task.attempt);
    active.set_number(batch.numbers.NumberOf(task.task));
    active.set_host(task.lane->host);
    active.set_items(*task.items);
    if (is_known && MayRead(mill, wire, batch.id, batch.spec.owner()))
      AddFirstValues(batch, task.task, active);
  }
}

struct JobTasks {
  RangeSet running;
  RangeSet ending;
};

// Adds the tasks that the lane has received since its last report, as far as it has slots for them.
void AddUnreported(Instant now, const Lane& lane, std::vector<TaskInSlot>& tasks) {
  uint64_t busy = 0;
  std::set<std::pair<uint32_t, uint64_t>> reported;
  for (const TaskInSlot& task : tasks) {
    busy += lane.windows.CpusOf(task.batch);
    reported.emplace(task.batch, task.task);
  }
  for (const auto& [id, chunk] : lane.chunks) {
    if (chunk.finished) continue;
    const uint64_t cpus = lane.windows.CpusOf(chunk.batch);
    for (uint64_t index = 0; index < chunk.tasks.size() && busy + cpus <= lane.slots; ++index) {
      const uint64_t task = chunk.tasks[index];
      if (chunk.gone.Contains(index) || reported.contains({chunk.batch, task})) continue;
      tasks.push_back({now, &lane, 0, chunk.batch, task, chunk.attempt(index), nullptr});
      busy += cpus;
    }
  }
}

// Adds the tasks whose results are on their way to the sink.
void AddFinishedOfJobs(const Lane& lane, std::map<uint32_t, JobTasks>& jobs) {
  for (const auto& [id, chunk] : lane.chunks) {
    const auto job = jobs.find(chunk.batch);
    if (!chunk.finished || job == jobs.end()) continue;
    for (uint64_t index = 0; index < chunk.tasks.size(); ++index) {
      if (!chunk.gone.Contains(index)) job->second.ending.Add(chunk.tasks[index]);
    }
  }
}

// The sets are complete, even if the reply has no room for the host and the age of each task.
void AddHeldOfJobs(Instant now, const Lanes& lanes, std::map<uint32_t, JobTasks>& jobs,
                   pb::ActivityReply& reply) {
  size_t bytes = 0;
  for (const auto& [token, lane] : lanes.all()) {
    AddFinishedOfJobs(lane, jobs);
    std::vector<TaskInSlot> tasks;
    AddTasksOf(lane, 0, tasks);
    AddUnreported(now, lane, tasks);
    for (const TaskInSlot& task : tasks) {
      const auto job = jobs.find(task.batch);
      if (job == jobs.end()) continue;
      job->second.running.Add(task.task);
      if (bytes >= kIntakeFrameBytesMax / 2) continue;
      pb::ActiveTask& active = *reply.add_tasks();
      active.set_batch(task.batch);
      active.set_task(task.task);
      active.set_age_us(AgeUs(now, task));
      active.set_host(lane.host);
      active.set_attempt(task.attempt);
      bytes += active.ByteSizeLong();
    }
  }
}

// R245
void AddJobs(Instant now, const Mill& mill, const Lanes& lanes, pb::ActivityReply& reply) {
  RangeSet open;
  std::map<uint32_t, JobTasks> jobs;
  for (const auto& [id, batch] : mill.batches) {
    if (!IsJob(*batch) || batch->life.settled()) continue;
    // After a restart, running tasks would seem to wait until their workers have returned. R56
    if (batch->waiting.resting() > 0 && now < batch->opened + mill.options.lease) return;
    open.Add(id);
    RangeSet& ending = jobs[id].ending = batch->states.cancels().tasks();
    ending.Add(0, batch->life.live() ? batch->states.ended_through() : batch->accepted());
    for (const auto& [task, failure] : batch->waiting.finalising()) ending.Add(task);
  }
  *reply.mutable_open_jobs() = open.Pack();
  AddHeldOfJobs(now, lanes, jobs, reply);
  for (const auto& [id, tasks] : jobs) {
    if (tasks.running.empty() && tasks.ending.empty()) continue;
    pb::JobActivity& job = *reply.add_jobs();
    job.set_batch(id);
    *job.mutable_running() = tasks.running.Pack();
    *job.mutable_ending() = tasks.ending.Pack();
  }
}

}  // namespace

pb::Envelope AnswerActivity(Instant now, const Mill& mill, const Lanes& lanes, const Wire& wire) {
  const pb::ActivityRequest& request = wire.envelope->activity_request();
  pb::Envelope envelope = mill.NewEnvelope();
  pb::ActivityReply& reply = *envelope.mutable_activity_reply();
  reply.set_request(request.request());
  if (request.only_jobs()) {
    AddJobs(now, mill, lanes, reply);
    return envelope;
  }
  std::vector<TaskInSlot> tasks;
  for (const auto& [token, lane] : lanes.all()) {
    if (!lane.ready) continue;
    AddTasksOf(lane, request.batch(), tasks);
    pb::WorkerActivity& worker = *reply.add_workers();
    worker.set_number(lane.number);
    // The report lacks the tasks that began after it.
    worker.set_busy(static_cast<uint32_t>(std::min<uint64_t>(lane.slots, lane.cpus)));
  }
  AddOwners(lanes, reply);
  AddBusiest(now, mill, lanes, request.batch(), tasks, reply);
  if (request.has_tasks()) {
    RangeSet wanted;
    RangeSet::Unpack(request.tasks(), UINT64_MAX, &wanted);
    std::erase_if(tasks, [&wanted](const TaskInSlot& task) { return !wanted.Contains(task.task); });
  }
  AddOldest(now, mill, wire, std::move(tasks), reply);
  return envelope;
}

}  // namespace fanmill::ventilator
