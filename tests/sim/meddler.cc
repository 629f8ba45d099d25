#include "tests/sim/meddler.h"

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <variant>

#include "lib/core/wire.h"
#include "proto/details.pb.h"
#include "tests/sim/roles.h"

namespace fanmill::sim {
namespace {

constexpr Duration kMeddleEvery = Millis(100);
constexpr Duration kMeddlerConnectsEvery = Seconds(3);

class Meddler final : public Node {
 public:
  Meddler(const ClusterPlan& plan, Checker& checker, uint64_t seed)
      : plan_(plan), checker_(checker), random_(seed) {}

  void Start(Instant now, Outbox& outbox) override { Tick(now, outbox); }
  void Handle(Instant now, PeerId from, const Message& message, Outbox& outbox) override;
  void Tick(Instant now, Outbox& outbox) override;
  Instant NextDeadline() const override { return next_; }
  bool Done() const override { return false; }
  void CheckInvariants() const override {}
  const std::map<std::string, uint64_t>& Counters() const override { return counters_; }

 private:
  void AskVentilator(uint32_t batch, const BatchPlan& plan, pb::Envelope& request);
  void AskSink(uint32_t batch, const BatchPlan& plan, pb::Envelope& request);
  void AskForValues(uint32_t batch, const BatchPlan& plan, pb::Envelope& request);
  void CheckRead(const pb::Envelope& reply);
  void OnContent(uint32_t batch, const char* what);

  const ClusterPlan& plan_;
  Checker& checker_;
  Random random_;
  Instant next_{};
  Instant connect_at_{};
  std::map<uint32_t, uint64_t> cursors_;  // by batch
  std::map<std::string, uint64_t> counters_;
};

void Meddler::Tick(Instant now, Outbox& outbox) {
  if (now < next_) return;
  next_ = now + kMeddleEvery;
  if (now >= connect_at_) {
    connect_at_ = now + kMeddlerConnectsEvery;
    for (const auto& [host, channel] :
         {std::pair(kControllerHost, Channel::kControl),
          std::pair(kVentilatorHost, Channel::kIntake), std::pair(kSinkHost, Channel::kFacts)}) {
      outbox.Send(PeerId{Channel::kNet}, Connect{channel, Process::Endpoint(host, channel)});
    }
  }
  const BatchPlan& plan = plan_.batches[random_.Uniform(plan_.batches.size())];
  const uint32_t batch = checker_.BatchOf(plan.index).value_or(0);
  if (batch == 0) return;
  for (const Channel channel : {Channel::kControl, Channel::kIntake, Channel::kFacts}) {
    pb::Envelope request = NewEnvelope({pb::CLIENT, 1, 0});
    request.set_sender("person-meddler");
    if (channel == Channel::kControl) {
      request.mutable_command()->set_batch(batch);
      request.mutable_command()->set_verb(OneIn(random_, 2) ? pb::Command::START
                                                            : pb::Command::CANCEL);
    } else if (channel == Channel::kIntake) {
      OneIn(random_, 3) ? AskForValues(batch, plan, request) : AskVentilator(batch, plan, request);
    } else {
      AskSink(batch, plan, request);
    }
    outbox.Send(PeerId{channel}, std::move(request));
  }
}

void Meddler::AskVentilator(uint32_t batch, const BatchPlan& plan, pb::Envelope& request) {
  const uint64_t end = OneIn(random_, 2) ? 0 : plan.tasks;
  if (OneIn(random_, 4)) {
    request.mutable_seal()->set_batch(batch);
    request.mutable_seal()->set_tasks(end);
  } else if (OneIn(random_, 3)) {
    pb::AppendTasks& append = *request.mutable_append();
    append.set_batch(batch);
    append.set_first(end);
    append.set_count(1);
    append.add_payload_size(1);
    append.set_payloads("?");
  } else {
    pb::SteerBatch& steer = *request.mutable_steer();
    steer.set_batch(batch);
    steer.set_action(OneIn(random_, 2) ? pb::SteerBatch::PAUSE : pb::SteerBatch::RESUME);
    if (OneIn(random_, 3))
      return steer.set_action(plan.is_shared ? pb::SteerBatch::UNSHARE : pb::SteerBatch::SHARE);
    if (plan.tasks == 0 || OneIn(random_, 2)) return;
    steer.set_action(OneIn(random_, 2) ? pb::SteerBatch::CANCEL_TASKS
                                       : pb::SteerBatch::WITHDRAW_TASKS);
    steer.mutable_tasks()->add_step(0);
    steer.mutable_tasks()->add_step(plan.tasks);
  }
}

// The number of each request is its batch, because some replies name none.
void Meddler::AskForValues(uint32_t batch, const BatchPlan& plan, pb::Envelope& request) {
  if (OneIn(random_, 3)) {
    request.mutable_activity_request()->set_describe(true);
  } else if (OneIn(random_, 2)) {
    request.mutable_values_request()->set_batch(batch);
    request.mutable_values_request()->set_cursor(random_.Uniform(4));
  } else {
    request.mutable_output_request()->set_request(batch);
    request.mutable_output_request()->set_batch(batch);
    request.mutable_output_request()->set_task(random_.Uniform(plan.tasks + 1));
  }
}

void Meddler::AskSink(uint32_t batch, const BatchPlan& plan, pb::Envelope& request) {
  if (OneIn(random_, 4)) return request.mutable_prune_request()->set_batch(batch);
  if (plan.has_files && OneIn(random_, 3)) {
    request.mutable_store_request()->set_batch(batch);
    for (uint64_t task = 0; task <= plan.tasks; ++task) {
      pb::Hold& hold = *request.mutable_store_request()->add_dropped();
      hold.set_kind(OneIn(random_, 2) ? pb::Hold::COMMON : pb::Hold::OF_TASK);
      hold.set_task(task);
    }
    return;
  }
  pb::ReadRequest& read = *request.mutable_read_request();
  read.set_batch(batch);
  read.set_request(kStrangersRequest);
  if (OneIn(random_, 8)) {
    read.set_batch(UINT32_MAX);
    return read.mutable_details()->set_batch(batch);
  }
  read.set_cursor(cursors_[batch]);
  read.set_used(read.cursor());
  read.set_release(true);
  read.set_awaits_below(1 + random_.Uniform(plan.tasks + 1));
  read.set_max_bytes(100'000);
}

void Meddler::Handle(Instant, PeerId, const Message& message, Outbox&) {
  const auto* wire = std::get_if<Wire>(&message);
  if (wire == nullptr) return;
  const pb::Envelope& reply = *wire->envelope;
  const auto count = [this](const char* name, const std::string& error) {
    if (error.find("belongs to") != std::string::npos) ++counters_[name];
  };
  count("meddler_command_refused", reply.command_reply().error());
  count("meddler_append_refused", reply.appended().error());
  count("meddler_steer_refused", reply.steered().error());
  count("meddler_prune_refused", reply.prune_reply().error());
  if (reply.prune_reply().bytes() > 0) checker_.Fail("a person has pruned another's batch");
  CheckRead(reply);
  if (reply.has_read_reply() && reply.read_reply().details().empty())
    cursors_[reply.read_reply().batch()] = reply.read_reply().next();
  if (reply.read_reply().has_closed()) ++counters_["meddler_read_all"];
}

void Meddler::CheckRead(const pb::Envelope& reply) {  // R296
  const pb::ValuesReply& values = reply.values_reply();
  const pb::ReadReply& read = reply.read_reply();
  if (values.error_kind() == pb::NOT_SHARED) ++counters_["meddler_values_refused"];
  if (read.error_kind() == pb::NOT_SHARED) ++counters_["meddler_read_refused"];
  if (!values.tasks().empty() || !values.spec().argv().empty() || values.spec().has_files())
    OnContent(values.batch(), "values");
  if (!read.rows().empty()) OnContent(read.batch(), "results");
  for (const pb::ActiveTask& task : reply.activity_reply().tasks()) {
    if (!task.values().empty()) OnContent(task.batch(), "running values");
  }
  if (reply.output_reply().state() == pb::OutputReply::RUNNING)
    OnContent(static_cast<uint32_t>(reply.output_reply().request()), "live output");
  pb::BatchDetails details;
  const auto has_line = [](const pb::FailureGroup& group) { return !group.line().empty(); };
  if (details.ParseFromString(read.details()) && std::ranges::any_of(details.failures(), has_line))
    OnContent(read.batch(), "error lines");
}

void Meddler::OnContent(uint32_t batch, const char* what) {
  for (const BatchPlan& plan : plan_.batches) {
    if (!plan.is_shared && checker_.BatchOf(plan.index) == batch)
      checker_.Fail(std::string("a person has read the ") + what + " of another's private batch");
  }
}

}  // namespace

void DrawTeam(ClusterPlan& plan, Random& random) {
  plan.has_meddler = true;
  for (BatchPlan& batch : plan.batches) {
    const uint64_t owner = random.Uniform(3);
    batch.sender = batch.owner = owner == 0 ? "admin" : "person-" + std::to_string(owner);
    batch.is_shared = batch.index % 2 == 1;
  }
}

void AddTicket(const ClusterPlan& plan, Message& message) {
  auto* const wire = std::get_if<Wire>(&message);
  if (wire == nullptr) return;
  if (plan.workers_have_tickets && wire->envelope->role() == pb::WORKER)
    wire->bearer = std::make_shared<const Bearer>(Bearer{"fleet", KeyRole::kWorker});
  if (!wire->envelope->sender().starts_with("person")) return;
  wire->bearer = std::make_shared<const Bearer>(Bearer{wire->envelope->sender(), KeyRole::kPerson});
}

Process::Setup MeddlerSetup(const ClusterPlan& plan, Checker& checker) {
  Process::Setup setup{kMeddlerHost, "meddler", pb::CLIENT};
  setup.make = [&plan, &checker](uint64_t, uint64_t seed, Instant) {
    return std::make_unique<Meddler>(plan, checker, seed);
  };
  return setup;
}

}  // namespace fanmill::sim
