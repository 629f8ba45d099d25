#include "bench/virtual_cluster.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "bench/actor.h"
#include "lib/core/bitmap.h"
#include "lib/core/check.h"
#include "lib/core/limits.h"
#include "lib/core/needs.h"
#include "lib/core/task_set.h"
#include "lib/core/wire.h"
#include "tests/sim/scheduler.h"
#include "ventilator/dispatcher.h"
#include "worker/session.h"

namespace fanmill::bench {
namespace {

constexpr Duration kNetworkDelay = Micros(100);
constexpr Duration kCommit = Millis(1);
constexpr Duration kArrivals = Seconds(1);  // within which all workers start
constexpr Duration kIdle = Seconds(10);     // that are looked at
constexpr uint64_t kCluster = 99;
constexpr uint64_t kEpoch = 7;  // of controller, ventilator and sink
constexpr uint64_t kCostsPerAppend = 65536;

double InSeconds(Duration duration) { return static_cast<double>(duration.count()) / 1e6; }

Wire Say(pb::Role role, const std::function<void(pb::Envelope&)>& fill) {
  pb::Envelope envelope = NewEnvelope({role, kEpoch, kCluster});
  fill(envelope);
  return {std::make_shared<const pb::Envelope>(std::move(envelope)), {}};
}

class Cluster {
 public:
  Cluster(const Workload& workload, uint64_t seed)
      : workload_(workload), random_(seed), batches_(workload.batches.size()) {
    state_.set_version(1);
    state_.set_ventilator_epoch(kEpoch);
    state_.mutable_ventilator()->set_lease("ventilator");
    state_.set_sink_epoch(kEpoch);
    state_.mutable_sink()->set_results("sink");
    state_.mutable_sink()->set_facts("sink");
    AddVentilator();
    for (uint32_t index = 0; index < workload.machines.size(); ++index) AddWorker(index);
  }

  Outcome Run() {
    Outcome outcome;
    RunUntil([this] { return ready_ == workers_.size(); });
    outcome.joining_cpu_s = ventilator_->cpu_s();
    RunFor(kIdle);
    outcome.idle_cores = (ventilator_->cpu_s() - outcome.joining_cpu_s) / InSeconds(kIdle);
    for (uint32_t batch = 1; batch <= batches_.size(); ++batch) Submit(batch);
    began_ = scheduler_.now();
    const double before = ventilator_->cpu_s();
    messages_ = 0;
    for (uint32_t batch = 1; batch <= batches_.size(); ++batch) {
      scheduler_.In(LoadOf(batch).arrives, [this, batch] { Start(batch); });
    }
    const bool runs_to_end = workload_.until == Duration{0};
    runs_to_end ? RunUntil([this] { return acked_ == tasks_; }) : RunFor(workload_.until);
    outcome.batch_cpu_s = ventilator_->cpu_s() - before;
    outcome.messages = messages_;
    for (const BatchRun& batch : batches_) {
      outcome.batches.push_back(batch.outcome);
      outcome.makespan_s = std::max(outcome.makespan_s, batch.outcome.last_end_s);
    }
    if (runs_to_end) RunUntil([this] { return state_.batches().empty(); });
    return outcome;
  }

 private:
  struct BatchRun {
    Bitmap ran;
    uint64_t results = 0;  // that have reached the sink
    BatchOutcome outcome;
  };

  const BatchLoad& LoadOf(uint32_t batch) const { return workload_.batches[batch - 1]; }
  void RunFor(Duration duration) {
    const Instant end = scheduler_.now() + duration;
    while (scheduler_.Step(end)) {
    }
  }
  void RunUntil(const std::function<bool()>& condition) {
    while (!condition()) FANMILL_CHECK(scheduler_.Step(kNever), "nothing happens any more");
  }

  // ---- the network --------------------------------------------------------------------------
  void ToVentilator(PeerId from, Message message) {
    scheduler_.In(kNetworkDelay, [this, from, message = std::move(message)] {
      ++messages_;
      ventilator_->Give(from, message);
    });
  }
  void ToWorker(uint32_t index, PeerId from, Message message) {
    scheduler_.In(kNetworkDelay, [this, index, from, message = std::move(message)] {
      workers_[index]->Give(from, message);
    });
  }

  // ---- the ventilator and what is played around it --------------------------------------------
  void AddVentilator() {
    DispatcherOptions options;
    options.epoch = kEpoch;
    options.seed = random_.Next();
    options.lanes_max = static_cast<uint32_t>(workload_.machines.size());
    ventilator_ =
        std::make_unique<Actor>(scheduler_, std::make_unique<Dispatcher>(options),
                                [this](const Outgoing& outgoing) { FromVentilator(outgoing); });
    ventilator_->Measure();
    ventilator_->Start();
    ventilator_->Give(PeerId{Channel::kJournal}, JournalRecovered{{}, true});
  }

  void FromVentilator(const Outgoing& outgoing) {
    if (const auto* open = std::get_if<OpenLane>(&outgoing.message)) {
      scheduler_.In(Duration{0}, [this, lane = open->lane] {
        ventilator_->Give(PeerId{Channel::kNet}, LaneOpened{lane, "lane"});
      });
    }
    if (const auto* write = std::get_if<JournalWrite>(&outgoing.message)) {
      scheduler_.In(kCommit, [this, through = write->sequence] {
        ventilator_->Give(PeerId{Channel::kJournal}, JournalDurable{through});
      });
    }
    const auto* wire = std::get_if<Wire>(&outgoing.message);
    if (wire == nullptr) return;
    ++messages_;
    switch (outgoing.to.channel) {
      case Channel::kControl:
        return AnswerMember(*wire->envelope, 0,
                            [this](Wire reply) { ToVentilator(PeerId{Channel::kControl}, reply); });
      case Channel::kLease:
        return ToWorker(static_cast<uint32_t>(outgoing.to.id - 1), PeerId{Channel::kLease}, *wire);
      case Channel::kLane:
        if (const auto worker = worker_of_lane_.find(outgoing.to.id);
            worker != worker_of_lane_.end()) {
          ToWorker(worker->second, PeerId{Channel::kLane}, *wire);
        }
        return;
      case Channel::kFacts:
        return AnswerFacts(wire->envelope->facts_request());
      case Channel::kIntake:
        if (wire->envelope->has_batch_opened()) opened_ = wire->envelope->batch_opened().batch();
        if (wire->envelope->appended().batch() != opened_) return;
        durable_ = std::max(durable_, wire->envelope->appended().tasks());
        return;
      default:
        return;
    }
  }

  // ---- the client -----------------------------------------------------------------------------
  void Submit(uint32_t batch) {
    const BatchLoad& load = LoadOf(batch);
    ToIntake([&](pb::Envelope& envelope) {
      envelope.mutable_open_batch()->set_token_low(batch);
      *envelope.mutable_open_batch()->mutable_spec() = load.spec;
      envelope.mutable_open_batch()->mutable_spec()->set_handler("exec");
    });
    RunUntil([&] { return opened_ != batch - 1; });
    FANMILL_CHECK(opened_ == batch, "the ventilator refused a batch");
    const uint64_t step = load.declared ? kCostsPerAppend : load.tasks;
    for (durable_ = 0; durable_ < load.tasks;) {
      const uint64_t end = std::min(durable_ + step, load.tasks);
      ToIntake([&](pb::Envelope& envelope) { Append(batch, end, *envelope.mutable_append()); });
      RunUntil([&] { return durable_ >= end; });
    }
    ToIntake([&](pb::Envelope& envelope) {
      envelope.mutable_seal()->set_batch(batch);
      envelope.mutable_seal()->set_tasks(load.tasks);
    });
    tasks_ += load.tasks;
  }
  void Append(uint32_t batch, uint64_t end, pb::AppendTasks& append) const {
    append.set_batch(batch);
    append.set_first(durable_);
    append.set_count(end - durable_);
    if (!LoadOf(batch).declared) return;
    for (uint64_t task = durable_; task < end; ++task)
      append.add_cost_us(LoadOf(batch).CostUs(task));
  }
  void ToIntake(const std::function<void(pb::Envelope&)>& fill) {
    ToVentilator(PeerId{Channel::kIntake, 1}, Say(pb::CLIENT, fill));
  }

  // ---- the controller -------------------------------------------------------------------------
  void AnswerMember(const pb::Envelope& envelope, uint32_t number,
                    const std::function<void(Wire)>& reply) {
    if (envelope.has_hello()) {
      return reply(Say(pb::CONTROLLER, [&](pb::Envelope& answer) {
        answer.mutable_welcome()->set_cluster(kCluster);
        answer.mutable_welcome()->set_number(number);
        answer.mutable_welcome()->set_revision(kRevision);
        *answer.mutable_welcome()->mutable_state() = state_;
      }));
    }
    const pb::Heartbeat& heartbeat = envelope.heartbeat();
    if (number == 0) {
      ready_ = static_cast<uint64_t>(heartbeat.ready_size());
      for (const pb::BatchProgress& progress : heartbeat.batches()) {
        if (progress.closed()) Forget(progress.batch());
      }
    }
    reply(Say(pb::CONTROLLER, [&](pb::Envelope& answer) {
      answer.mutable_heartbeat_reply()->set_sequence(heartbeat.sequence());
      if (heartbeat.state_version() == state_.version()) return;
      *answer.mutable_heartbeat_reply()->mutable_state() = state_;
    }));
  }
  void Start(uint32_t batch) {
    pb::BatchState& state = *state_.add_batches();
    state.set_batch(batch);
    state.set_started(true);
    TellNewState();
  }
  void Forget(uint32_t batch) {
    const auto found = std::ranges::find(state_.batches(), batch, &pb::BatchState::batch);
    if (found == state_.batches().end()) return;
    state_.mutable_batches()->erase(found);
    TellNewState();
  }
  void TellNewState() {
    state_.set_version(state_.version() + 1);
    ToVentilator(PeerId{Channel::kSignal}, Signal{});
  }

  // ---- a worker and its executor --------------------------------------------------------------
  void AddWorker(uint32_t index) {
    SessionOptions options;
    options.incarnation = random_.Next() | 1;
    options.slots = workload_.machines[index].slots;
    options.resources = workload_.machines[index].resources;
    options.handlers = {"exec"};
    workers_.push_back(std::make_unique<Actor>(
        scheduler_, std::make_unique<Session>(options),
        [this, index](const Outgoing& outgoing) { FromWorker(index, outgoing); }));
    scheduler_.In(Micros(static_cast<int64_t>(random_.Uniform(kArrivals.count()))),
                  [this, index] { workers_[index]->Start(); });
  }

  void FromWorker(uint32_t index, const Outgoing& outgoing) {
    if (const auto* connect = std::get_if<Connect>(&outgoing.message)) {
      if (connect->channel == Channel::kLane) worker_of_lane_[connect->lane] = index;
    } else if (const auto* run = std::get_if<RunTasks>(&outgoing.message)) {
      RunSlot(index, *run);
    } else if (const auto* stop = std::get_if<StopTasks>(&outgoing.message)) {
      ToWorker(index, PeerId{Channel::kExecutor}, TasksStopped{stop->batch});
    } else if (const auto* wire = std::get_if<Wire>(&outgoing.message)) {
      if (outgoing.to.channel == Channel::kLease) {
        ToVentilator(PeerId{Channel::kLease, index + 1}, *wire);
      } else if (outgoing.to.channel == Channel::kResults) {
        scheduler_.In(kNetworkDelay, [this, wire = *wire] { ToSink(*wire.envelope); });
      } else if (outgoing.to.channel == Channel::kControl) {
        AnswerMember(*wire->envelope, index + 1, [this, index](Wire reply) {
          ToWorker(index, PeerId{Channel::kControl}, reply);
        });
      }
    }
  }

  void RunSlot(uint32_t index, const RunTasks& run) {
    BatchRun& batch = batches_[run.batch - 1];
    double took_us = 0;
    for (const TaskToRun& task : run.tasks) {
      FANMILL_CHECK(batch.ran.Set(task.task), "without faults no task runs twice");
      took_us += LoadOf(run.batch).CostUs(task.task) / workload_.machines[index].speed;
    }
    const Duration took = Micros(static_cast<int64_t>(took_us));
    const Instant began = scheduler_.now();
    const TasksRan ran{run.slot,
                       true,
                       run.tasks[0].chunk,
                       run.tasks[0].index,
                       static_cast<uint32_t>(run.tasks.size()),
                       took,
                       {},
                       began,
                       began + took};
    Account(began - began_, ran.ended - began_, CpusOf(run.spec->needs()), batch.outcome);
    scheduler_.At(ran.ended,
                  [this, index, ran] { workers_[index]->Give(PeerId{Channel::kExecutor}, ran); });
  }

  void Account(Duration begin, Duration end, uint32_t cpus, BatchOutcome& outcome) const {
    outcome.first_start_s = std::min(outcome.first_start_s, InSeconds(begin));
    outcome.last_end_s = std::max(outcome.last_end_s, InSeconds(end));
    const Duration measured = std::min(end, workload_.until) - std::max(begin, workload_.from);
    if (measured <= Duration{0}) return;
    outcome.slots += cpus * InSeconds(measured) / InSeconds(workload_.until - workload_.from);
  }

  // ---- the sink -------------------------------------------------------------------------------
  void ToSink(const pb::Envelope& envelope) {
    if (envelope.has_probe_echo()) *ack_.add_probes() = envelope.probe_echo();
    if (envelope.has_slice()) {  // The results are small, so this is a mark.
      pb::Credit& credit = *ack_.add_credits();
      credit.set_flow(envelope.slice().flow());
      credit.set_sequence(envelope.slice().sequence());
      credit.set_worker(envelope.epoch());
    }
    if (envelope.has_results()) {
      const pb::ResultChunk& results = envelope.results();
      acked_next_ += results.tasks().count();
      batches_[results.batch() - 1].results += results.tasks().count();
      if (results.whole()) {
        whole_.push_back(results.chunk());
      } else {
        ack_.add_partial()->set_chunk(results.chunk());
        *ack_.mutable_partial(ack_.partial_size() - 1)->mutable_tasks() = results.tasks();
      }
    }
    if (!std::exchange(commits_, true)) scheduler_.In(kCommit, [this] { Commit(); });
  }
  // One ack for all that came while the disk was busy with what came before.
  void Commit() {
    commits_ = false;
    PackDeltas(std::exchange(whole_, {}), ack_.mutable_whole());
    ack_.set_room_bytes(1 << 30);
    acked_ = acked_next_;
    ToVentilator(PeerId{Channel::kAcks}, Say(pb::SINK, [this](pb::Envelope& envelope) {
                   *envelope.mutable_ack() = std::exchange(ack_, {});
                 }));
  }
  void AnswerFacts(const pb::FactsRequest& request) {
    pb::FactsReply reply;
    reply.set_sequence(request.sequence());
    reply.set_room_bytes(1 << 30);
    for (const pb::BatchFacts& facts : request.batches()) {
      pb::KnownFacts& known = *reply.add_batches();
      known.set_batch(facts.batch());
      const uint64_t results = batches_[facts.batch() - 1].results;
      if (!facts.sealed() || facts.keep_open() || results < facts.tasks()) continue;
      known.mutable_closed()->set_batch(facts.batch());
      known.mutable_closed()->set_ok(results);
    }
    ToVentilator(PeerId{Channel::kFacts}, Say(pb::SINK, [&](pb::Envelope& envelope) {
                   *envelope.mutable_facts_reply() = std::move(reply);
                 }));
  }

  const Workload& workload_;
  Random random_;
  std::vector<BatchRun> batches_;  // The number of a batch is its index plus 1.
  sim::Scheduler scheduler_;
  pb::ClusterState state_;
  std::unique_ptr<Actor> ventilator_;
  std::vector<std::unique_ptr<Actor>> workers_;
  absl::flat_hash_map<uint64_t, uint32_t> worker_of_lane_;
  uint64_t messages_ = 0;
  uint64_t ready_ = 0;    // workers, as the ventilator says
  uint32_t opened_ = 0;   // the batch that was opened last
  uint64_t durable_ = 0;  // its tasks in the manifest
  uint64_t tasks_ = 0;    // in all batches
  Instant began_{};       // The times of the workload count from here.
  pb::Ack ack_;           // what the disk is to have first
  std::vector<uint64_t> whole_;
  bool commits_ = false;
  uint64_t acked_next_ = 0;
  uint64_t acked_ = 0;
};

}  // namespace

Outcome Simulate(const Workload& workload, uint64_t seed) {
  return std::make_unique<Cluster>(workload, seed)->Run();
}

}  // namespace fanmill::bench
