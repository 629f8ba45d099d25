// A session with resources. The test sends it single tasks, and reads their grants.
#ifndef FANMILL_TESTS_WORKER_GRANTS_RIG_H_
#define FANMILL_TESTS_WORKER_GRANTS_RIG_H_

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "tests/worker/stage.h"

namespace fanmill {

// The worker has 4 slots, 1000 bytes of memory and the GPUs "a" and "b".
inline SessionOptions OptionsWithResources() {
  SessionOptions options = StageOptions(4);
  options.resources = {1000, {{"gpu", {"a", "b"}}}, {"ssd"}};
  options.stopped_at = Instant{Seconds(700)};
  return options;
}

class SessionGrants : public ::testing::Test {
 protected:
  using Chunks = std::vector<uint64_t>;

  void Define(uint32_t batch, uint32_t cpus, uint64_t memory_bytes = 0, uint32_t gpus = 0) {
    pb::Spec& spec = specs_[batch];
    spec.set_handler("noop");
    spec.set_owner("alice");
    spec.mutable_needs()->set_cpus(cpus);
    spec.mutable_needs()->set_memory_bytes(memory_bytes);
    if (gpus == 0) return;
    pb::Amount& amount = *spec.mutable_needs()->add_items();
    amount.set_name("gpu");
    amount.set_count(gpus);
  }
  // Sends the next chunk, with one task. This and End return the chunks that start.
  Chunks Send(uint32_t batch, uint64_t memory_bytes = 0, uint64_t team = 0) {
    ++chunks_;
    stage_.HearChunk(chunks_, chunks_, 1, [&](pb::TaskChunk& chunk) {
      chunk.set_batch(batch);
      chunk.set_memory_bytes(memory_bytes);
      chunk.set_team(team);
    });
    if (stage_.Said(pb::Envelope::kSpecRequest).has_spec_request()) {
      pb::Envelope envelope = stage_.From(pb::VENTILATOR, kEpoch);
      envelope.mutable_spec_reply()->set_batch(batch);
      *envelope.mutable_spec_reply()->mutable_spec() = specs_.at(batch);
      stage_.Hear(Channel::kLease, std::move(envelope));
    }
    return Started();
  }
  Chunks End(uint64_t chunk, bool idle = true) {
    const uint32_t slot = running_.at(chunk).slot;
    if (idle) running_.erase(chunk);
    stage_.HearRan(slot, chunk, 0, 1, Millis(1), idle);
    return Started();
  }
  Chunks Started() {
    Chunks started;
    for (RunTasks& run : stage_.SaidLocal<RunTasks>()) {
      started.push_back(run.tasks[0].chunk - Chunk(0));
      running_[started.back()] = std::move(run);
    }
    return started;
  }
  const std::vector<std::string>& GpusOf(uint64_t chunk) const {
    return running_.at(chunk).grant->items.at("gpu");
  }
  // Ends the batch, which has started `age` ago, and returns its account.
  pb::SlotAccount AccountOf(uint32_t batch, Duration age) {
    pb::BatchState& state = *stage_.state().add_batches();
    state.set_batch(batch);
    state.set_started(true);
    state.set_start_age_us(static_cast<uint64_t>(age.count()));
    state.set_ended(true);
    stage_.HearState();
    stage_.Tick();
    return stage_.Said(pb::Envelope::kHeartbeat).heartbeat().accounts().at(0);
  }

  Stage stage_{OptionsWithResources()};
  std::map<uint32_t, pb::Spec> specs_;
  std::map<uint64_t, RunTasks> running_;
  uint64_t chunks_ = 0;
};

}  // namespace fanmill

#endif  // FANMILL_TESTS_WORKER_GRANTS_RIG_H_
