#include "tests/sim/process.h"

#include <algorithm>
#include <utility>

#include "lib/core/check.h"
#include "lib/core/describe.h"
#include "lib/core/wire.h"
#include "sink/ledger.h"
#include "tests/sim/doctor.h"

namespace fanmill::sim {
namespace {

constexpr size_t kCheckedWorkersMax = 32;
constexpr int kStuckTicksMax = 1000;
constexpr uint64_t kRowsPerPage = 64;
constexpr Duration kFullDiskLasts = Seconds(2);

// Lowers the revision in the worker's greetings. R153
void PlayOldWorker(Outgoing& outgoing, Checker& checker) {
  if (std::holds_alternative<RunTasks>(outgoing.message)) checker.Fail("an old worker runs a task");
  const auto* wire = std::get_if<Wire>(&outgoing.message);
  if (wire == nullptr || !(wire->envelope->has_hello() || wire->envelope->has_lease_hello()))
    return;
  pb::Envelope envelope = *wire->envelope;
  if (envelope.has_hello()) envelope.mutable_hello()->set_revision(kRevisionMin);
  if (envelope.has_lease_hello()) envelope.mutable_lease_hello()->set_revision(kRevisionMin);
  outgoing.message = Wire{std::make_shared<const pb::Envelope>(std::move(envelope)), {}};
}

}  // namespace

Process::Process(World world, Setup setup) : world_(world), setup_(std::move(setup)) {
  if (setup_.role == pb::VENTILATOR &&
      std::ranges::any_of(world_.plan.batches, &BatchPlan::group)) {
    groups_ = std::make_unique<GroupChecker>(world_.checker, world_.coverage,
                                             world_.plan.is_pipeline && !world_.faults.any());
  }
}

std::string Process::Endpoint(HostId host, Channel channel) {
  return "sim://" + std::to_string(host) + "/" + std::string(ChannelName(channel));
}

bool Process::Chance(uint32_t millionths) {
  return millionths > 0 && world_.scheduler.now() < world_.faults.until &&
         world_.random.Uniform(1'000'000) < millionths;
}

bool Process::MayCrash(uint32_t millionths) { return setup_.may_crash && Chance(millionths); }

void Process::Note(const std::string& line) {
  const double seconds =
      static_cast<double>(world_.scheduler.now().time_since_epoch().count()) / 1e6;
  char stamp[32];
  std::snprintf(stamp, sizeof stamp, "%11.6f ", seconds);
  if (noting()) world_.transcript->push_back(stamp + setup_.name + " " + line);
}

// ---- Its clock ---------------------------------------------------------------------------------

Instant Process::LocalNow() const {
  const int64_t global = world_.scheduler.now().time_since_epoch().count();
  return Instant(Micros(clock_base_us_ + global + global * clock_drift_ppm_ / 1'000'000));
}

// A global instant at which the local clock shows `local` or a little more.
Instant Process::ToGlobal(Instant local) const {
  if (local == kNever) return kNever;
  const Duration left = std::max(local - LocalNow(), Duration{0});
  return After(world_.scheduler.now(), left + left / 1'000 + Micros(left.count() == 0 ? 0 : 2));
}

void Process::MaybeJump() {
  if (!Chance(world_.faults.jump_per_step)) return;
  world_.coverage.Count("fault.clock_jump");
  const auto jump = static_cast<int64_t>(world_.random.Uniform(8'000'000));
  if (noting()) Note("its clock leaps " + std::to_string(jump) + " us");
  clock_base_us_ += jump;
  world_.copies.OnClockLeap(epoch_, Micros(jump));
}

void Process::MaybePause() {
  if (world_.scheduler.now() < paused_until_ || !Chance(world_.faults.pause_per_step)) return;
  const uint64_t most = world_.random.Uniform(4) == 0 ? 20'000'000 : 1'500'000;
  PauseFor(std::min(Micros(static_cast<int64_t>(world_.random.Uniform(most))),
                    world_.faults.until - world_.scheduler.now()));
}

void Process::PauseFor(Duration pause) {
  world_.coverage.Count("fault.pause");
  if (noting()) Note("pauses " + std::to_string(pause.count()) + " us");
  paused_until_ = world_.scheduler.now() + pause;
  world_.scheduler.At(paused_until_, [this, life = life_] {
    if (life == life_) Resume();
  });
}

// Whether time or messages come first is a matter of luck.
void Process::Resume() {
  if (node_ == nullptr || world_.scheduler.now() < paused_until_) return;
  const uint64_t life = life_;
  if (world_.random.Uniform(2) == 0) Tick();
  std::vector<std::pair<PeerId, Message>> waiting = std::exchange(while_paused_, {});
  for (const auto& [from, message] : waiting) {
    if (life == life_) Arrive(from, message, /*has_waited=*/true);
  }
  if (life == life_ && node_ != nullptr) ArmTick();
}

void Process::Tick() {
  Step([this](Instant now, Outbox& outbox) { node_->Tick(now, outbox); });
  if (node_ == nullptr) return;
  stuck_ = node_->NextDeadline() <= LocalNow() ? stuck_ + 1 : 0;
  if (stuck_ == kStuckTicksMax) {
    world_.checker.Fail(setup_.name + " ticks and ticks, and its deadline stays where it is");
  }
}

void Process::ArmTick() {
  const Instant due = std::max(ToGlobal(node_->NextDeadline()), paused_until_);
  if (due == kNever || due == armed_) return;
  armed_ = due;
  world_.scheduler.At(due, [this, life = life_, due] {
    if (life != life_ || armed_ != due) return;
    armed_ = kNever;
    if (world_.scheduler.now() < paused_until_) return;
    Tick();
  });
}

// ---- Its life ----------------------------------------------------------------------------------

void Process::Start() {
  FANMILL_CHECK(node_ == nullptr, "started twice");
  ++life_;
  left_ = false;
  stuck_ = 0;
  const bool worker = setup_.role == pb::WORKER;
  epoch_ = NextEpoch();
  clock_base_us_ = static_cast<int64_t>(world_.random.Uniform(1'000'000'000));
  clock_drift_ppm_ = static_cast<int64_t>(world_.random.Uniform(200)) - 100;
  if (noting()) Note("starts epoch=" + std::to_string(epoch_));
  if (groups_ != nullptr) groups_->OnStart(disk_.durable());
  node_ = setup_.make(epoch_, world_.random.Next(), LocalNow());
  ledger_ = dynamic_cast<const Ledger*>(node_.get());
  if (setup_.role != pb::CLIENT) node_ = WithHealth(std::move(node_));
  if (worker) {
    const PeerId executor{Channel::kExecutor};
    world_.grants.OnWorker(epoch_, setup_.worker);
    executor_ = std::make_unique<Executor>(
        world_.scheduler, world_.random, world_.plan, world_.checker, world_.copies, world_.grants,
        world_.gangs, world_.files, epoch_,
        Executor::Seams{
            world_.plan.workers[setup_.worker].machine,
            [this, executor](Message reply) { Local(Micros(5), executor, std::move(reply)); },
            [this] { return LocalNow(); },
            [this](bool kills_job) {
              // Later, since the executor that says so dies of it.
              world_.scheduler.In(Micros(1), [this, kills_job, life = life_] {
                if (life != life_) return;
                world_.coverage.Count("fault.poison");
                Crash(kills_job ? "job killed" : "poison");
              });
            }});
  }
  for (const Channel channel : setup_.binds) {
    world_.network.Bind(setup_.host, channel, 0, Endpoint(setup_.host, channel));
  }
  Step([this](Instant now, Outbox& outbox) { node_->Start(now, outbox); });
  const bool has_journal =
      setup_.role == pb::CONTROLLER || setup_.role == pb::VENTILATOR || setup_.role == pb::SINK;
  if (node_ != nullptr && has_journal) Recover();
}

void Process::TerminateTasks() {
  if (executor_ == nullptr) return;
  world_.coverage.Count("fault.shared_term");
  executor_->StopRunning({0, false});
}

void Process::Recover() {
  Duration delay = Micros(50);
  uint64_t through = 0;
  for (JournalCheckpoint& piece : disk_.Checkpoint()) {
    through = piece.through;
    Local(delay, PeerId{Channel::kJournal}, std::move(piece));
    delay += Micros(10);
  }
  const std::vector<JournalRow> rows = disk_.RowsBehind(through);
  for (uint64_t begin = 0; begin < rows.size(); begin += kRowsPerPage, delay += Micros(10)) {
    const uint64_t end = std::min<uint64_t>(begin + kRowsPerPage, rows.size());
    JournalRecovered page{
        {rows.begin() + static_cast<int64_t>(begin), rows.begin() + static_cast<int64_t>(end)},
        false};
    Local(delay, PeerId{Channel::kJournal}, std::move(page));
  }
  Local(delay, PeerId{Channel::kJournal}, JournalRecovered{{}, true, disk_.durable()});
  if (setup_.disk_bytes > 0) TellRoom(delay);
}

std::map<std::string, uint64_t> Process::Counters() const {
  std::map<std::string, uint64_t> all = counters_before_;
  if (node_ == nullptr) return all;
  for (const auto& [what, times] : node_->Counters()) all[what] += times;
  return all;
}

void Process::Die() {
  counters_before_ = Counters();
  ++life_;
  node_.reset();
  executor_.reset();
  while_paused_.clear();
  paused_until_ = {};
  armed_ = kNever;
  sync_due_ = false;
  reads_.clear();
  world_.network.CloseAll(setup_.host);
}

void Process::Leave() {
  if (noting()) Note("leaves with exit code " + std::to_string(node_->ExitCode()));
  if (setup_.role == pb::WORKER) world_.checker.OnLeft(epoch_);
  left_ = setup_.role != pb::WORKER || node_->ExitCode() != kBeginAgain;
  Die();
  if (!left_) Start();  // R214
}

void Process::Crash(const std::string& why) {
  if (node_ == nullptr) return;
  if (noting()) Note("CRASHES: " + why);
  world_.coverage.Count("fault.crash." + setup_.name.substr(0, setup_.name.find('-')));
  std::vector<v1::StartedAttempt> started;
  if (executor_ != nullptr) started = executor_->Started();
  Die();
  world_.checker.OnDied(epoch_);
  world_.copies.OnDied(epoch_);
  const uint64_t durable = disk_.durable();
  disk_.Crash(world_.random);
  const bool needs_checkpoint = world_.plan.sink_stays_small && setup_.role == pb::SINK;  // R189
  if (world_.random.Uniform(8) == 0 && !needs_checkpoint && disk_.DamageCheckpoint()) {
    world_.coverage.Count("fault.checkpoint_damaged");
  }
  if (world_.plan.forgetful && world_.plan.rollbacks.empty() && setup_.role != pb::CONTROLLER) {
    world_.coverage.Count("fault.journal_lost");
    disk_ = {};
  }
  if (world_.plan.loses_book && setup_.role == pb::CONTROLLER) {
    world_.coverage.Count("fault.book_lost");
    world_.checker.OnBookLost();
    disk_ = {};
  }
  if (setup_.role == pb::CONTROLLER) WatchBook(durable, disk_.durable());
  const bool silent = why == "job killed" || (why != "poison" && world_.faults.silent_deaths &&
                                              world_.random.Uniform(2) == 0);
  if (setup_.role == pb::WORKER && !silent) {
    SendDeathReport(std::move(started));
    SendLastHeartbeat();
  }
  if (!setup_.comes_back && world_.random.Uniform(4) == 0) {
    world_.coverage.Count("fault.death_for_good");
    left_ = true;
    return;
  }
  const Duration down = Millis(50 + static_cast<int64_t>(world_.random.Uniform(3'000)));
  world_.scheduler.In(down, [this, life = life_] {
    if (life == life_) Start();
  });
}

void Process::SendDeathReport(std::vector<v1::StartedAttempt> started) {
  if (lease_endpoint_.empty()) return;
  world_.coverage.Count("fault.death_report");
  pb::Envelope envelope = NewEnvelope(Identity{pb::GUARDIAN, epoch_, 0});
  envelope.mutable_death_report()->set_cause("signal 9");
  for (v1::StartedAttempt& attempt : started) {
    *envelope.mutable_death_report()->add_started() = std::move(attempt);
  }
  SayAsGuardian({Channel::kLease, lease_endpoint_}, std::move(envelope));
}

void Process::SendLastHeartbeat() {
  pb::Envelope envelope = NewEnvelope(Identity{pb::GUARDIAN, epoch_, 0});
  envelope.mutable_heartbeat()->set_leaving(true);
  envelope.mutable_heartbeat()->add_receipts();
  SayAsGuardian({Channel::kControl, control_endpoint_}, std::move(envelope));
}

void Process::SayAsGuardian(const Connect& connect, pb::Envelope envelope) {
  const HostId guardian = kGuardianHosts + setup_.host;
  world_.network.Connect(guardian, connect);
  const Message message = Wire{std::make_shared<const pb::Envelope>(std::move(envelope)), {}};
  bool unreachable = false;
  world_.network.Send(guardian, PeerId{connect.channel, 0}, message, &unreachable);
}

// ---- What its node is told, and tells ----------------------------------------------------------

void Process::Local(Duration delay, PeerId from, Message message) {
  world_.scheduler.In(delay, [this, life = life_, from, message = std::move(message)] {
    if (life == life_) Arrive(from, message);
  });
}

void Process::Arrive(PeerId from, const Message& message, bool has_waited) {
  if (node_ == nullptr) return;
  if (world_.scheduler.now() < paused_until_) {
    while_paused_.emplace_back(from, message);
    return;
  }
  if (noting()) Note("<- " + std::string(ChannelName(from.channel)) + " " + Describe(message));
  if (const auto* wire = std::get_if<Wire>(&message)) {
    ++world_.bodies[wire->envelope->body_case()];
    // R51: A waiting reply may be older than a pause, and the newer ones may never have arrived.
    const pb::LeaseReply& reply = wire->envelope->lease_reply();
    const bool is_news = !has_waited || reply.has_paused() || !reply.cancelled().empty();
    if (wire->envelope->has_lease_reply() && is_news) world_.checker.OnLeaseReply(epoch_);
    if (wire->envelope->has_lease_report()) world_.copies.OnReport(wire->envelope->epoch());
  }
  if (groups_ != nullptr) groups_->OnReceives(message);
  Step([&](Instant now, Outbox& outbox) { node_->Handle(now, from, message, outbox); });
}

void Process::Step(const std::function<void(Instant, Outbox&)>& act) {
  Outbox outbox;
  act(LocalNow(), outbox);
  // A server's check visits every worker, which is too slow for each step of a large fleet.
  const size_t workers = world_.plan.workers.size();
  if (workers <= kCheckedWorkersMax || world_.scheduler.steps() % workers == 0)
    node_->CheckInvariants();
  if (ledger_ != nullptr) world_.links.OnSinkHolds(ledger_->held_bytes());
  Flush(outbox);
  if (node_ == nullptr) return;
  for (const std::string& notice : node_->TakeNotices()) {
    world_.links.OnNotice(notice);
    if (notice.starts_with("no space left for results")) AskForSpace();  // R65
    if (noting()) Note("notice: " + notice);
  }
  if (node_->Done()) return Leave();
  MaybePause();
  MaybeJump();
  ArmTick();
}

void Process::Flush(Outbox& outbox) {
  for (Outgoing& outgoing : outbox.TakeJournalLast()) {
    if (setup_.is_old) PlayOldWorker(outgoing, world_.checker);
    if (MayCrash(world_.faults.crash_per_send)) return Crash("between two messages");
    WatchReceipts(outgoing);
    WatchReads(outgoing);
    WatchSteering(outgoing);
    world_.links.OnSends(setup_.host, outgoing);
    world_.files.OnWorkerSends(epoch_, outgoing.message);
    if (groups_ != nullptr) groups_->OnSends(outgoing.message);
    Route(outgoing);
    if (node_ == nullptr) return;
  }
}

void Process::Route(const Outgoing& outgoing) {
  if (noting()) {
    Note("-> " + std::string(ChannelName(outgoing.to.channel)) + " " + Describe(outgoing.message));
  }
  switch (outgoing.to.channel) {
    case Channel::kNet:
      return RouteNet(outgoing.message);
    case Channel::kJournal:
      return RouteJournal(outgoing.message);
    case Channel::kExecutor:
      return executor_->Deliver(outgoing.message);
    case Channel::kPerson:
      FANMILL_CHECK(false, "a person takes no messages");
      return;
    default:
      break;
  }
  bool unreachable = false;
  if (!world_.network.Send(setup_.host, outgoing.to, outgoing.message, &unreachable)) {
    Local(Micros(1), PeerId{Channel::kNet}, Undeliverable{outgoing.to, unreachable});
  }
}

void Process::RouteNet(const Message& message) {
  if (const auto* open = std::get_if<OpenLane>(&message)) {
    const std::string endpoint = world_.network.FreeLaneEndpoint(setup_.host);
    if (endpoint.empty()) {
      Local(Micros(20), PeerId{Channel::kNet}, LaneFailed{open->lane, "no port is free"});
      return;
    }
    world_.network.Bind(setup_.host, Channel::kLane, open->lane, endpoint);
    Local(Micros(20), PeerId{Channel::kNet}, LaneOpened{open->lane, endpoint});
  } else if (const auto* close = std::get_if<CloseLane>(&message)) {
    world_.network.Unbind(setup_.host, Channel::kLane, close->lane);
  } else if (const auto* connect = std::get_if<Connect>(&message)) {
    if (connect->channel == Channel::kControl) control_endpoint_ = connect->endpoint;
    if (connect->channel == Channel::kLease) lease_endpoint_ = connect->endpoint;
    world_.network.Connect(setup_.host, *connect);
  } else if (const auto* disconnect = std::get_if<Disconnect>(&message)) {
    world_.network.Disconnect(setup_.host, disconnect->channel);
  } else {
    FANMILL_CHECK(false, "not a message for the net");
  }
}

void Process::RouteJournal(const Message& message) {
  if (const auto* read = std::get_if<JournalRead>(&message)) {
    if (sync_due_) {  // what was said before goes first
      reads_.push_back(*read);
    } else {
      Answer(*read);
    }
    return;
  }
  const auto* forget = std::get_if<JournalForget>(&message);
  if (setup_.role == pb::SINK && forget != nullptr && forget->rows.empty())
    WatchDrop(forget->batch);
  if (const auto* write = std::get_if<JournalWrite>(&message)) {
    WatchClose(*write);
    WatchFrontier(*write);
  }
  disk_.Take(message);
  if (std::holds_alternative<JournalCheckpoint>(message)) {
    world_.coverage.Count("seen.checkpoint." + setup_.name.substr(0, setup_.name.find('-')));
  }
  if (MayCrash(world_.faults.crash_per_write)) {
    world_.coverage.Count("fault.crash_at_write");
    return Crash("at a disk write");
  }
  if (sync_due_) return;
  sync_due_ = true;
  const bool slow = world_.faults.slow_disk && Chance(50'000);
  if (slow) world_.coverage.Count("fault.slow_write");
  const uint64_t most = slow ? 3'000'000 : 500;
  world_.scheduler.In(Micros(50 + static_cast<int64_t>(world_.random.Uniform(most))),
                      [this, life = life_] {
                        if (life == life_) OnSync();
                      });
}

void Process::Answer(const JournalRead& read) {
  if (setup_.role == pb::VENTILATOR) world_.checker.OnManifestRead(read.batch);
  Local(Micros(100), PeerId{Channel::kJournal}, disk_.Read(read));
}

void Process::OnSync() {
  sync_due_ = false;
  const uint64_t before = disk_.durable();
  const uint64_t through = disk_.Sync();
  if (setup_.role == pb::CONTROLLER) WatchBook(before, through);
  if (MayCrash(world_.faults.crash_per_write)) {
    world_.coverage.Count("fault.crash_after_sync");
    return Crash("after a disk write, before anybody knew");
  }
  if (through > before) Local(Micros(1), PeerId{Channel::kJournal}, JournalDurable{through});
  for (const JournalRead& read : std::exchange(reads_, {})) Answer(read);
  if (setup_.disk_bytes > 0) TellRoom(Micros(1));
}

void Process::TellRoom(Duration delay) {
  const uint64_t room = disk_.Room(setup_.disk_bytes);
  Local(delay, PeerId{Channel::kJournal}, JournalRoom{room});
  if (room < setup_.disk_bytes / 4) AskForSpace();
}

void Process::AskForSpace() {
  if (world_.plan.sink_stays_small || std::exchange(disk_grows_, true)) return;
  world_.scheduler.In(kFullDiskLasts, [this] { GrowDisk(); });
}

// A person makes space. Until then, the node has to live with the full disk.
void Process::GrowDisk() {
  world_.coverage.Count("fault.full_disk");
  disk_grows_ = false;
  setup_.disk_bytes *= 2;
  if (node_ != nullptr) TellRoom(Micros(1));
}

}  // namespace fanmill::sim
