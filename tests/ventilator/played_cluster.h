// PlayedCluster: plays workers that start their tasks in the order of arrival, as soon as the slots
// are free. It fails the test if a worker is sent more memory or items than it offers.
#ifndef FANMILL_TESTS_VENTILATOR_PLAYED_CLUSTER_H_
#define FANMILL_TESTS_VENTILATOR_PLAYED_CLUSTER_H_

#include <algorithm>
#include <csignal>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "lib/core/duration_text.h"
#include "lib/core/gang.h"
#include "tests/ventilator/rig.h"

namespace fanmill {

inline constexpr uint64_t kEndless = 1'000'000;
inline constexpr uint64_t kGiB = uint64_t{1} << 30;

struct WorkerShape {
  uint32_t slots = 4;
  uint64_t memory_bytes = 0;
  uint32_t gpus = 0;
  std::string tag = {};
  Duration time_left{0};
  uint32_t licences = 0;
  bool is_job = false;
  uint32_t revision = kRevision;
  std::optional<std::string> address = {};
};

struct BatchTerms {
  std::string owner = {};
  int32_t priority = 0;
  uint32_t max_running = 0;
  uint32_t cpus = 0;
  uint64_t memory_bytes = 0;
  uint32_t gpus = 0;
  std::string on = {};
  Duration expected{0};
  bool no_rerun = false;
  uint32_t licences = 0;
  Duration timeout{0};
  uint32_t caller = 0;
  bool is_tool = false;
  uint64_t group = 0;
  uint32_t shares = 0;  // of its one GPU
  bool varies = false;  // Its tasks take from 75 % to 125 % of the cost.
  uint32_t parts = 0;   // of a gang
};

template <class Terms, class Message>
void AddItemsOf(const Terms& terms, Message& message) {
  for (const auto& [name, count] : {std::pair("gpu", terms.gpus), {"licence", terms.licences}}) {
    if (count == 0) continue;
    pb::Amount& amount = *message.add_items();
    amount.set_name(name);
    amount.set_count(count);
  }
}

inline pb::Spec SpecWith(const BatchTerms& terms) {
  pb::Spec spec;
  spec.set_handler(terms.is_tool ? "tool" : "exec");
  spec.set_timeout_us(static_cast<uint64_t>(terms.timeout.count()));
  spec.set_caller(terms.caller);
  spec.set_group(terms.group);
  spec.set_owner(terms.owner);
  spec.set_priority(terms.priority);
  spec.set_max_running(terms.max_running);
  spec.set_expected_us(static_cast<uint64_t>(terms.expected.count()));
  spec.set_no_rerun(terms.no_rerun);
  pb::Needs& needs = *spec.mutable_needs();
  needs.set_cpus(terms.cpus);
  needs.set_memory_bytes(terms.memory_bytes);
  AddItemsOf(terms, needs);
  if (terms.shares != 0) needs.mutable_items(0)->set_shares(terms.shares);
  if (!terms.on.empty()) needs.add_on()->add_any(terms.on);
  if (terms.parts != 0) MakeGang(terms.parts, false, spec);
  return spec;
}

// Makes a worker with this shape ready. It brings the chunks `held`.
inline void JoinWorker(Rig& rig, uint64_t worker, const WorkerShape& shape,
                       const std::vector<pb::HeldChunk>& held = {}) {
  rig.FromWorker(worker, [&](pb::Envelope& e) {
    pb::LeaseHello& hello = *e.mutable_lease_hello();
    hello.set_number(static_cast<uint32_t>(worker));
    hello.set_name("w" + std::to_string(worker));
    if (rig.hosts.contains(worker)) hello.set_host(rig.hosts.at(worker));
    hello.set_slots(shape.slots);
    hello.set_revision(shape.revision);
    hello.add_handlers("exec");
    hello.add_handlers("tool");
    hello.set_time_left_us(static_cast<uint64_t>(shape.time_left.count()));
    hello.set_address(shape.address.value_or(""));
    hello.set_is_job(shape.is_job);
    pb::Offer& offer = *hello.mutable_offer();
    offer.set_memory_bytes(shape.memory_bytes);
    AddItemsOf(shape, offer);
    if (!shape.tag.empty()) offer.add_tags(shape.tag);
    for (const pb::HeldChunk& chunk : held) *hello.add_held() = chunk;
  });
  const pb::LeaseGrant grant = rig.Sent(pb::Envelope::kLeaseGrant).at(0).lease_grant();
  EXPECT_EQ(grant.revision(), kRevision);
  rig.Echo(grant.lane());
}

inline uint32_t StartBatchWith(Rig& rig, uint64_t tasks, const pb::Spec& spec) {
  const uint32_t batch = rig.Open(spec);
  rig.Append(batch, 0, tasks);
  rig.Seal(batch, tasks);
  rig.StartBatch(batch);
  return batch;
}

// Returns the ack for a chunk whose only task has ended by SIGKILL.
inline pb::Ack KillOf(const pb::TaskChunk& chunk, pb::Note note = pb::OVER_MEMORY) {
  pb::Ack ack;
  PackDeltas({chunk.chunk()}, ack.mutable_whole());
  *ack.add_failed() = Rig::Failure(chunk, chunk.tasks().first(), 0, pb::SIGNALLED);
  ack.mutable_failed(0)->set_code(SIGKILL);
  ack.mutable_failed(0)->set_note(note);
  return ack;
}

class PlayedCluster : public testing::Test {
 protected:
  struct Played {
    uint32_t id = 0;
    BatchTerms terms;
    Duration cost{0};
    Instant submitted;
    uint64_t tasks = 0;
    std::vector<Duration> starts = {};  // since `submitted`
    uint64_t ended = 0;
    uint64_t most_running = 0;
    Duration took = Duration::max();

    uint64_t running() const { return starts.size() - ended; }
  };

  PlayedCluster() {
    rig_.Tell();
    rig_.worker_answers = true;
  }

  void AddWorkers(int count, const WorkerShape& shape) {
    for (int i = 0; i < count; ++i) {
      const uint64_t number = workers_.size() + 1;
      workers_[number].shape = shape;
      JoinWorker(rig_, number, shape);
    }
  }

  const Played& Submit(uint64_t tasks, Duration cost, const BatchTerms& terms = {}) {
    const uint32_t batch = StartBatchWith(rig_, tasks, SpecWith(terms));
    return batches_[batch] = {batch, terms, cost, rig_.now, tasks};
  }

  void Play(Duration span) {
    const Instant end = rig_.now + span;
    for (StartTasks(); !running_.empty() && running_.begin()->first <= end; StartTasks()) {
      const auto [at, chunk] = *running_.begin();
      running_.erase(running_.begin());
      rig_.Pass(at - rig_.now);
      EndTask(chunk);
    }
    rig_.Pass(end - rig_.now);
  }

  // Returns the slot time of the batch's ended tasks.
  static double SecondsRun(const Played& batch) {
    return static_cast<double>(batch.ended * std::max(1U, batch.terms.cpus)) *
           InSeconds(batch.cost);
  }

  // Returns the number of tasks that wait on the first worker.
  size_t waiting() const { return workers_.at(1).queue.size(); }
  Rig& rig() { return rig_; }

 private:
  struct Worker {
    WorkerShape shape;
    std::deque<uint64_t> queue;  // the chunk of each waiting task
    uint32_t busy_slots = 0;
    uint64_t memory_bytes = 0;  // of the tasks that it holds
    uint32_t gpus = 0;
    std::map<uint64_t, uint32_t> members;  // by team
  };
  struct Held {
    pb::TaskChunk chunk;
    uint64_t worker = 0;
    uint64_t left = 0;
  };

  void Receive(uint64_t number, const pb::TaskChunk& chunk) {
    Worker& worker = workers_.at(number);
    const BatchTerms& terms = batches_.at(chunk.batch()).terms;
    const auto tasks = static_cast<uint32_t>(chunk.tasks().count());
    held_[chunk.chunk()] = {chunk, number, tasks};
    worker.queue.insert(worker.queue.end(), tasks, chunk.chunk());
    rig_.holds[number].push_back(chunk.chunk());
    EXPECT_LE(worker.memory_bytes += tasks * terms.memory_bytes, worker.shape.memory_bytes);
    EXPECT_EQ(chunk.team() != 0, terms.shares != 0);
    const uint32_t members = chunk.team() == 0 ? 0 : worker.members[chunk.team()] += tasks;
    EXPECT_LE(members, terms.shares);
    EXPECT_LE(worker.gpus += members > 1 ? 0 : tasks * terms.gpus, worker.shape.gpus);
    EXPECT_TRUE(terms.on.empty() || terms.on == worker.shape.tag);
  }

  void StartTasks() {
    for (const Outgoing& outgoing : rig_.sent) {
      if (const auto* open = std::get_if<OpenLane>(&outgoing.message)) {
        worker_of_lane_.emplace(open->lane, worker_of_lane_.size() + 1);
      }
    }
    for (const pb::TaskChunk& chunk : rig_.Chunks())
      Receive(worker_of_lane_.at(chunk.lane()), chunk);
    rig_.sent.clear();
    for (auto& [number, worker] : workers_) {
      for (; !worker.queue.empty(); worker.queue.pop_front()) {
        Played& batch = batches_.at(held_.at(worker.queue.front()).chunk.batch());
        const uint32_t cpus = std::max(1U, batch.terms.cpus);
        if (worker.busy_slots + cpus > worker.shape.slots) break;
        worker.busy_slots += cpus;
        batch.starts.push_back(rig_.now - batch.submitted);
        batch.most_running = std::max(batch.most_running, batch.running());
        const auto percent =
            static_cast<int64_t>(batch.terms.varies ? 75 + batch.starts.size() * 19 % 51 : 100);
        running_.emplace(rig_.now + batch.cost * percent / 100, worker.queue.front());
      }
    }
  }

  void EndTask(uint64_t id) {
    Held& held = held_.at(id);
    Played& batch = batches_.at(held.chunk.batch());
    Worker& worker = workers_.at(held.worker);
    worker.busy_slots -= std::max(1U, batch.terms.cpus);
    worker.memory_bytes -= batch.terms.memory_bytes;
    const uint64_t team = held.chunk.team();
    if (team == 0 || --worker.members[team] == 0) worker.gpus -= batch.terms.gpus;
    if (++batch.ended == batch.tasks) batch.took = rig_.now - batch.submitted;
    if (--held.left > 0) return;
    std::erase(rig_.holds[held.worker], id);
    rig_.Finish(held.worker, held.chunk, static_cast<uint64_t>(batch.cost.count()));
    rig_.AckWhole({id});
    held_.erase(id);
  }

  Rig rig_;
  std::map<uint64_t, Worker> workers_;
  std::map<uint64_t, uint64_t> worker_of_lane_;
  std::map<uint32_t, Played> batches_;
  std::map<uint64_t, Held> held_;             // by chunk
  std::multimap<Instant, uint64_t> running_;  // the end and the chunk of each running task
};

}  // namespace fanmill

#endif  // FANMILL_TESTS_VENTILATOR_PLAYED_CLUSTER_H_
