#include "controller/batch/start_queue.h"

#include <utility>

namespace fanmill::control {

Line LineOf(const Batch& batch) {
  const pb::BatchProgress& progress = batch.progress;
  return {progress.owner(),  -progress.priority(),
          NeedsOf(progress), progress.min_workers(),
          progress.paused(), progress.start_timeout_us() == 0 ? 0 : batch.id};
}

void StartQueue::Park(Batches& active, uint32_t id, const std::vector<uint32_t>& awaited) {
  const Batch& batch = batches_.insert(active.extract(id)).position->second;
  numbers_.Add(id);
  for (const uint32_t earlier : awaited) followers_[earlier].insert(id);
  if (awaited.empty() && !batch.IsHeld()) lines_[LineOf(batch)].insert(id);
}

void StartQueue::Wake(Batches& active, uint32_t id) {
  Batches::node_type batch = batches_.extract(id);
  if (batch.empty()) return;
  numbers_.Remove(id);
  if (const auto line = lines_.find(LineOf(batch.mapped())); line != lines_.end()) {
    line->second.erase(id);
    if (line->second.empty()) lines_.erase(line);
  }
  active.insert(std::move(batch));
}

void StartQueue::WakeFollowers(Batches& active, uint32_t earlier) {
  const auto followers = followers_.extract(earlier);
  if (followers.empty()) return;
  for (const uint32_t id : followers.mapped()) Wake(active, id);
}

void StartQueue::ReleaseFollowers(uint32_t earlier) {
  auto followers = followers_.extract(earlier);
  if (!followers.empty()) released_.merge(followers.mapped());
}

void StartQueue::WakeReleased(Batches& active, size_t most) {
  for (; most > 0 && !released_.empty(); --most) {
    Wake(active, released_.extract(released_.begin()).value());
  }
}

}  // namespace fanmill::control
