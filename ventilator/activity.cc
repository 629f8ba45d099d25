#include "ventilator/activity.h"

#include <algorithm>
#include <map>
#include <tuple>
#include <vector>

namespace fanmill::ventilator {
namespace {

struct TaskInSlot {
  Instant since;
  uint32_t worker;
  uint32_t slot;
  uint32_t batch;
  uint64_t task;
};

uint64_t AgeUs(Instant now, const TaskInSlot& task) {
  return static_cast<uint64_t>((now - task.since).count());
}

// Appends the tasks of the lane's last report, unless they are known to have ended.
void AddTasksOf(const Lane& lane, std::vector<TaskInSlot>& tasks) {
  for (const Lane::Running& running : lane.running) {
    const auto found = lane.chunks.find(running.chunk);
    if (found == lane.chunks.end()) continue;
    const Chunk& chunk = found->second;
    const bool is_held = running.index < chunk.tasks.size() && !chunk.gone.Contains(running.index);
    if (chunk.finished || !is_held) continue;
    tasks.push_back(
        {running.since, lane.number, running.slot, chunk.batch, chunk.tasks[running.index]});
  }
}

uint64_t SlotsFor(Instant now, const Mill& mill, const Lanes& lanes, const Batch& batch) {
  uint64_t slots = 0;
  for (const auto& [token, lane] : lanes.all()) {
    const bool stays = lane.ready && !lane.draining && !mill.IsLeaving(lane.number);
    if (!stays || !Suits(lane.offer, batch.needs)) continue;
    slots += std::min<uint64_t>(lane.slots, batch.hosts.Share(now, lane.host));
  }
  return slots;
}

void AddBatches(Instant now, const Mill& mill, const Lanes& lanes,
                const std::vector<TaskInSlot>& tasks, pb::ActivityReply& reply) {
  std::map<uint32_t, pb::BatchActivity*> listed;
  for (const auto& [id, batch] : mill.batches) {
    if (!batch->life.IsRunning() || listed.size() == kActiveBatchesMax) continue;
    pb::BatchActivity* activity = listed[id] = reply.add_batches();
    activity->set_batch(id);
    activity->set_slots(SlotsFor(now, mill, lanes, *batch));
  }
  for (const TaskInSlot& task : tasks) {
    const auto found = listed.find(task.batch);
    if (found == listed.end()) continue;
    pb::BatchActivity& activity = *found->second;
    activity.set_busy(activity.busy() + 1);
    activity.set_running_us(activity.running_us() + AgeUs(now, task));
  }
}

void AddOldest(Instant now, const Mill& mill, std::vector<TaskInSlot> tasks,
               pb::ActivityReply& reply) {
  const auto end = tasks.begin() + static_cast<ptrdiff_t>(std::min(tasks.size(), kActiveTasksMax));
  std::partial_sort(tasks.begin(), end, tasks.end(), [](const TaskInSlot& a, const TaskInSlot& b) {
    return std::tie(a.since, a.worker, a.slot, a.task) <
           std::tie(b.since, b.worker, b.slot, b.task);
  });
  tasks.erase(end, tasks.end());
  for (const TaskInSlot& task : tasks) {
    pb::ActiveTask& active = *reply.add_tasks();
    active.set_batch(task.batch);
    active.set_task(task.task);
    active.set_worker(task.worker);
    active.set_slot(task.slot);
    active.set_age_us(AgeUs(now, task));
    const auto batch = mill.batches.find(task.batch);
    if (batch == mill.batches.end() || !batch->second->life.live()) continue;
    const PayloadBlocks& blocks = batch->second->blocks;
    if (task.task < blocks.size()) active.set_expected_us(blocks.CostUs(task.task));
  }
}

}  // namespace

pb::Envelope AnswerActivity(Instant now, const Mill& mill, const Lanes& lanes,
                            const pb::ActivityRequest& request) {
  pb::Envelope envelope = mill.NewEnvelope();
  pb::ActivityReply& reply = *envelope.mutable_activity_reply();
  reply.set_request(request.request());
  std::vector<TaskInSlot> tasks;
  for (const auto& [token, lane] : lanes.all()) {
    if (!lane.ready) continue;
    AddTasksOf(lane, tasks);
    pb::WorkerActivity& worker = *reply.add_workers();
    worker.set_number(lane.number);
    // The report lacks the tasks that began after it.
    worker.set_busy(static_cast<uint32_t>(std::min<uint64_t>(lane.slots, lane.unfinished)));
  }
  AddBatches(now, mill, lanes, tasks, reply);
  AddOldest(now, mill, std::move(tasks), reply);
  return envelope;
}

}  // namespace fanmill::ventilator
