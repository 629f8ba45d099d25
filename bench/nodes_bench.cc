// What one step of the pure machines costs, with nothing around them: the ventilator by how many
// lanes it has, the sink and a worker by how many tasks come in a message.
//
//   nodes_bench [--benchmark_filter=TEXT]
#include <benchmark/benchmark.h>

#include <deque>
#include <functional>
#include <memory>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "lib/core/check.h"
#include "lib/core/task_set.h"
#include "lib/core/wire.h"
#include "sink/ledger.h"
#include "ventilator/dispatcher.h"
#include "worker/session.h"

namespace fanmill {
namespace {

constexpr Instant kNow{Seconds(1000)};  // it stands still: nobody is pinged
constexpr uint64_t kCluster = 99;
constexpr uint64_t kEpoch = 7;
constexpr uint32_t kBatch = 1;

Wire Say(pb::Role role, uint64_t epoch, const std::function<void(pb::Envelope&)>& fill) {
  pb::Envelope envelope = NewEnvelope({role, epoch, kCluster});
  fill(envelope);
  return {std::make_shared<const pb::Envelope>(std::move(envelope)), {}};
}

// Returns the credit for a mark.
Wire Confirm(pb::Role role, uint64_t epoch, const pb::Slice& mark) {
  return Say(role, epoch, [&](pb::Envelope& envelope) {
    envelope.mutable_credit()->set_flow(mark.flow());
    envelope.mutable_credit()->set_sequence(mark.sequence());
  });
}

pb::ClusterState State(uint64_t version) {
  pb::ClusterState state;
  state.set_version(version);
  state.set_ventilator_epoch(kEpoch);
  state.mutable_ventilator()->set_lease("ventilator");
  state.mutable_ventilator()->set_acks("ventilator");
  state.set_sink_epoch(kEpoch);
  state.mutable_sink()->set_results("sink");
  if (version == 1) return state;
  state.add_batches()->set_batch(kBatch);
  state.mutable_batches(0)->set_started(true);
  return state;
}

// A node whose every message is answered at once.
class Scene {
 public:
  using Answer = std::function<void(const Outgoing&)>;

  Scene(std::unique_ptr<Node> node, Answer answer)
      : node_(std::move(node)), answer_(std::move(answer)) {
    Act([this](Outbox& outbox) { node_->Start(kNow, outbox); });
  }
  void BeWelcomed() {
    Give({Channel::kControl}, Say(pb::CONTROLLER, kEpoch, [](pb::Envelope& envelope) {
           envelope.mutable_welcome()->set_cluster(kCluster);
           envelope.mutable_welcome()->set_number(1);
           *envelope.mutable_welcome()->mutable_state() = State(1);
         }));
  }
  void Give(PeerId from, const Message& message) {
    Act([&](Outbox& outbox) { node_->Handle(kNow, from, message, outbox); });
  }
  void Tick() {
    if (node_->NextDeadline() > kNow) return;
    Act([this](Outbox& outbox) { node_->Tick(kNow, outbox); });
  }

 private:
  void Act(const std::function<void(Outbox&)>& act) {
    Outbox outbox;
    act(outbox);
    for (const Outgoing& outgoing : outbox.Take()) answer_(outgoing);
  }

  const std::unique_ptr<Node> node_;
  const Answer answer_;
};

// ---- the ventilator -----------------------------------------------------------------------------

class Ventilator {
 public:
  explicit Ventilator(uint64_t lanes) : scene_(New(lanes), [this](const auto& o) { Answer(o); }) {
    scene_.Give({Channel::kJournal}, JournalRecovered{{}, true});
    scene_.BeWelcomed();
    for (uint64_t worker = 1; worker <= lanes; ++worker) Join(worker);
    scene_.Give({Channel::kIntake}, Say(pb::CLIENT, 1, [](pb::Envelope& envelope) {
                  envelope.mutable_open_batch()->set_token_low(1);
                  envelope.mutable_open_batch()->mutable_spec()->set_handler("exec");
                }));
    scene_.Give({Channel::kIntake}, Say(pb::CLIENT, 1, [](pb::Envelope& envelope) {
                  envelope.mutable_append()->set_batch(kBatch);
                  envelope.mutable_append()->set_count(uint64_t{1} << 39);
                }));
    scene_.Give({Channel::kControl}, Say(pb::CONTROLLER, kEpoch, [](pb::Envelope& envelope) {
                  *envelope.mutable_heartbeat_reply()->mutable_state() = State(2);
                }));
  }

  // The chunk that was handed out first is finished and durable, which brings the next one. Returns
  // how many tasks it had.
  uint64_t EndOldest(uint64_t task_us) {
    const pb::TaskChunk chunk = std::move(chunks_.front());
    chunks_.pop_front();
    const uint64_t worker = worker_of_.at(chunk.lane());
    scene_.Give({Channel::kLease, worker}, Say(pb::WORKER, worker, [&](pb::Envelope& envelope) {
                  PackDeltas({chunk.chunk()}, envelope.mutable_finished()->mutable_chunks());
                  envelope.mutable_finished()->set_batch(kBatch);
                  envelope.mutable_finished()->set_tasks(chunk.tasks().count());
                  envelope.mutable_finished()->set_run_us(chunk.tasks().count() * task_us);
                }));
    scene_.Give({Channel::kAcks}, Say(pb::SINK, kEpoch, [&](pb::Envelope& envelope) {
                  PackDeltas({chunk.chunk()}, envelope.mutable_ack()->mutable_whole());
                  envelope.mutable_ack()->set_room_bytes(1 << 30);
                }));
    return chunk.tasks().count();
  }

 private:
  static std::unique_ptr<Node> New(uint64_t lanes) {
    DispatcherOptions options;
    options.epoch = kEpoch;
    options.lanes_max = static_cast<uint32_t>(lanes);
    return std::make_unique<Dispatcher>(options);
  }
  void Join(uint64_t worker) {
    scene_.Give({Channel::kLease, worker}, Say(pb::WORKER, worker, [](pb::Envelope& envelope) {
                  envelope.mutable_lease_hello()->set_slots(1);
                  envelope.mutable_lease_hello()->set_revision(kRevision);
                  envelope.mutable_lease_hello()->add_handlers("exec");
                }));
    scene_.Tick();
  }
  void Answer(const Outgoing& outgoing) {
    if (const auto* open = std::get_if<OpenLane>(&outgoing.message)) {
      scene_.Give({Channel::kNet}, LaneOpened{open->lane, "lane"});
    } else if (const auto* write = std::get_if<JournalWrite>(&outgoing.message)) {
      scene_.Give({Channel::kJournal}, JournalDurable{write->sequence});
    } else if (const auto* wire = std::get_if<Wire>(&outgoing.message)) {
      const pb::Envelope& envelope = *wire->envelope;
      if (envelope.has_tasks()) chunks_.push_back(envelope.tasks());
      if (envelope.has_lease_grant()) worker_of_[envelope.lease_grant().lane()] = outgoing.to.id;
      if (envelope.has_probe()) Echo(envelope.probe());
      if (!envelope.has_slice()) return;
      const uint64_t worker = worker_of_.at(outgoing.to.id);
      scene_.Give({Channel::kLease, worker}, Confirm(pb::WORKER, worker, envelope.slice()));
    }
  }
  void Echo(const pb::Probe& probe) {
    scene_.Give({Channel::kAcks}, Say(pb::SINK, kEpoch, [&](pb::Envelope& envelope) {
                  pb::ProbeEcho& echo = *envelope.mutable_ack()->add_probes();
                  echo.set_lane(probe.lane());
                  echo.set_nonce(probe.nonce());
                  envelope.mutable_ack()->set_room_bytes(1 << 30);
                }));
  }

  std::deque<pb::TaskChunk> chunks_;  // handed out
  absl::flat_hash_map<uint64_t, uint64_t> worker_of_;
  Scene scene_;
};

void VentilatorHandsOutAndIsAcked(benchmark::State& state) {
  Ventilator ventilator(static_cast<uint64_t>(state.range(0)));
  uint64_t tasks = 0;
  for (auto _ : state) tasks += ventilator.EndOldest(static_cast<uint64_t>(state.range(1)));
  state.SetItemsProcessed(static_cast<int64_t>(tasks));
}
BENCHMARK(VentilatorHandsOutAndIsAcked)
    ->ArgNames({"lanes", "task_us"})
    ->ArgsProduct({{1, 100, 10'000}, {1'000'000}})
    ->Args({100, 1});

// ---- the sink -----------------------------------------------------------------------------------

void SinkFoldsResults(benchmark::State& state) {
  LedgerOptions options;
  options.epoch = kEpoch;
  uint64_t written = 0;
  Scene scene(std::make_unique<Ledger>(options), [&](const Outgoing& outgoing) {
    if (const auto* write = std::get_if<JournalWrite>(&outgoing.message)) written = write->sequence;
  });
  scene.Give({Channel::kJournal}, JournalRecovered{{}, true});
  scene.BeWelcomed();
  scene.Give({Channel::kResults}, Say(pb::VENTILATOR, kEpoch, [](pb::Envelope& envelope) {
               envelope.mutable_batch_open()->set_batch(kBatch);
             }));
  const auto count = static_cast<uint64_t>(state.range(0));
  uint64_t tasks = 0;
  for (auto _ : state) {
    scene.Give({Channel::kResults}, Say(pb::WORKER, 1, [&](pb::Envelope& envelope) {
                 pb::ResultChunk& results = *envelope.mutable_results();
                 results.set_chunk(ChunkId(kEpoch, tasks + 1));
                 results.set_batch(kBatch);
                 *results.mutable_tasks() = PackRange(tasks, count);
                 results.set_whole(true);
                 results.add_run_us(1);
               }));
    scene.Give({Channel::kJournal}, JournalDurable{written});
    tasks += count;
  }
  state.SetItemsProcessed(static_cast<int64_t>(tasks));
}
BENCHMARK(SinkFoldsResults)->ArgName("tasks")->Arg(1)->Arg(4096);

// ---- a worker -----------------------------------------------------------------------------------

void WorkerRunsAChunk(benchmark::State& state) {
  constexpr uint64_t kLane = 5;
  SessionOptions options;
  options.incarnation = 1;
  options.slots = 16;
  options.handlers = {"exec"};
  std::deque<RunTasks> runs;
  Scene scene(std::make_unique<Session>(options), [&](const Outgoing& outgoing) {
    if (const auto* run = std::get_if<RunTasks>(&outgoing.message)) runs.push_back(*run);
    const auto* wire = std::get_if<Wire>(&outgoing.message);
    if (wire != nullptr && wire->envelope->has_slice())
      scene.Give({Channel::kLease}, Confirm(pb::VENTILATOR, kEpoch, wire->envelope->slice()));
  });
  const auto say = [&](Channel channel, const std::function<void(pb::Envelope&)>& fill) {
    scene.Give({channel}, Say(pb::VENTILATOR, kEpoch, fill));
  };
  scene.BeWelcomed();
  scene.Tick();
  say(Channel::kLease, [](pb::Envelope& envelope) {
    envelope.mutable_lease_grant()->set_lane(kLane);
    envelope.mutable_lease_grant()->set_endpoint("lane");
  });
  const auto count = static_cast<uint64_t>(state.range(0));
  uint64_t chunks = 0;
  for (auto _ : state) {
    say(Channel::kLane, [&](pb::Envelope& envelope) {
      pb::TaskChunk& chunk = *envelope.mutable_tasks();
      chunk.set_lane(kLane);
      chunk.set_durable_through(ChunkId(kEpoch, chunks));
      chunk.set_chunk(ChunkId(kEpoch, ++chunks));
      chunk.set_batch(kBatch);
      *chunk.mutable_tasks() = PackRange(chunks * count, count);
    });
    if (chunks == 1) {
      say(Channel::kLease, [](pb::Envelope& envelope) {
        envelope.mutable_spec_reply()->set_batch(kBatch);
        envelope.mutable_spec_reply()->mutable_spec()->set_handler("exec");
      });
    }
    for (; !runs.empty(); runs.pop_front()) {
      const RunTasks& run = runs.front();
      const auto ended = static_cast<uint32_t>(run.tasks.size());
      scene.Give({Channel::kExecutor}, TasksRan{run.slot,
                                                true,
                                                run.tasks[0].chunk,
                                                run.tasks[0].index,
                                                ended,
                                                Micros(ended),
                                                {},
                                                kNow,
                                                kNow});
    }
    scene.Tick();
  }
  state.SetItemsProcessed(static_cast<int64_t>(chunks * count));
}
BENCHMARK(WorkerRunsAChunk)->ArgName("tasks")->Arg(1)->Arg(4096);

}  // namespace
}  // namespace fanmill

BENCHMARK_MAIN();
