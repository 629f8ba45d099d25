#include "worker/session.h"

#include <algorithm>

#include "lib/core/check.h"
#include "lib/core/limits.h"

namespace fanmill {
namespace {

constexpr int kCouldNotWork = 5;
constexpr Duration kSoFarAfter = Seconds(2);
constexpr Duration kSoFarEvery = Seconds(1);
constexpr int kSoFarAccountsMax = 4;  // in one heartbeat

MemberOptions MemberOptionsOf(const SessionOptions& options) {
  MemberOptions member(pb::WORKER, options.incarnation, options);
  member.hello.set_user(options.user);
  member.hello.set_slots(options.slots);
  for (const std::string& handler : options.handlers) member.hello.add_handlers(handler);
  if (!options.file_port.endpoint().empty()) *member.hello.mutable_file_port() = options.file_port;
  *member.hello.mutable_offer() = options.ToOffer();  // R164
  member.signal_patience = options.signal_patience;
  return member;
}

}  // namespace

Session::Session(SessionOptions options)
    : options_(std::move(options)), member_(MemberOptionsOf(options_)) {
  FANMILL_CHECK(options_.incarnation != 0 && options_.slots > 0);
}

void Session::Start(Instant now, Outbox& outbox) {
  ticked_ = stepped_ = now;
  accounts_ = worker::SlotAccounts(options_.slots, now);
  departure_.Start(now);
  member_.Start(now, outbox);
}

void Session::Handle(Instant now, PeerId from, const Message& message, Outbox& outbox) {
  NoticePause(now);
  std::visit(
      Overloaded{
          [&](const Wire& wire) { OnWire(now, from, wire, outbox); },
          [&](const Signal& signal) { OnSignal(now, signal, outbox); },
          [&](const StopAsked& asked) { OnStopAsked(now, asked, outbox); },
          [&](const TasksBegan& began) {
            if (tasks_.OnBegan(began.slot)) lane_.ReportSoon();
          },
          [&](const TasksRan& ran) {
            if (tasks_.OnRan(now, ran, outbox)) lane_.ReportSoon();
          },
          [&](const Uploaded& uploaded) { tasks_.OnUploaded(now, uploaded, outbox); },
          [&](const LoadMeasured& measured) { loads_.Add(measured); },
          [&](const TasksStopped& stopped) { OnStopped(now, stopped); },
          [&](const OutputRead& read) { results_.OnOutputRead(now, read, outbox); },
          [&](const OutputPeeked& peeked) {
            const size_t first = outbox.sent().size();
            live_output_.OnPeeked(peeked, outbox);
            conversations_.Divert(now, first, outbox);
          },
          [&](const Undeliverable&) { Count("undeliverable"); },  // R10, R20 and R31 repeat it.
          [&](const BadFrame&) { Count("bad_frame"); },           // R1
          [&](const auto&) { Count("stray"); },
      },
      message);
  Settle(now, outbox);
}

void Session::OnWire(Instant now, PeerId from, const Wire& wire, Outbox& outbox) {
  const pb::Envelope& envelope = *wire.envelope;
  if (envelope.refused().is_revoked()) return OnRevoked(now, envelope.refused(), outbox);
  if (!envelope.has_welcome() && !member_.IsOurs(envelope.cluster())) return Count("R3");
  departure_.OnMessage(now);
  if (envelope.has_slice() || envelope.has_credit()) {  // R250
    const std::optional<Message> joined = Join(now, from, wire, outbox);
    if (!joined.has_value()) return;
    const auto* const whole = std::get_if<Wire>(&*joined);
    return whole != nullptr ? OnWire(now, from, *whole, outbox) : Count("bad_frame");
  }
  CheckStamp(now, StampedBatch(envelope), envelope.stamp(), outbox);
  switch (from.channel) {
    case Channel::kControl:
      OnControl(now, envelope, outbox);
      if (envelope.heartbeat_reply().sequence() > batches_.killed_after()) CheckState(now, outbox);
      return;
    case Channel::kLane:
      return lane_.OnLane(now, wire.envelope, outbox);
    case Channel::kLease:
      if (!envelope.has_peek()) return lane_.OnLease(now, envelope, outbox);
      if (begins_again_) return;  // It may mean another batch.
      if (!conversations_.Receive(now, from, wire, outbox).has_value()) return;  // R249
      return live_output_.OnPeek(envelope.peek(), outbox);
    default:
      return Count("stray");
  }
}

std::optional<Message> Session::Join(Instant now, PeerId from, const Wire& wire, Outbox& outbox) {
  const pb::Envelope& envelope = *wire.envelope;
  if (!member_.IsOurs(envelope.cluster())) return std::nullopt;
  // Marks on the lane go on even if the lease socket is dead.
  if (from.channel == Channel::kLease || envelope.slice().number() != 0) lane_.OnFlow(now);
  if (envelope.has_credit() && results_.flow().OnCredit(now, envelope.credit(), accounts_))
    return std::nullopt;
  return conversations_.Receive(now, from, wire, outbox);
}

void Session::OnRevoked(Instant now, const pb::Refused& refused, Outbox& outbox) {  // R227
  if (std::exchange(is_revoked_, true)) return;
  Count("R227");
  notices_.push_back("stopping the running tasks and leaving: " + refused.reason());
  Obey(now, pb::KILL, false, 0, outbox);
}

void Session::NoticePause(Instant now) {  // R55
  const Instant due = NextDeadline();
  const Instant seen = std::exchange(stepped_, now);
  if (now > After(std::max(due, seen), options_.pause_after / 2))  // R270
    accounts_.AddPause(now, seen, std::max(due, seen));
  if (due == kNever || now <= due + options_.pause_after) return;
  Count("R55");
  const Duration pause = now - due;
  member_.Excuse(pause);
  departure_.ExtendDeadlines(pause);
  lane_.Pause(now, pause);
  results_.flow().outflow().ForgiveStall(now);
}

// What follows from whatever has just happened.
void Session::Settle(Instant now, Outbox& outbox) {
  tasks_.FreeSlots(now, results_.flow().TakeBlocked(), outbox);
  if (!lane_.granted()) results_.flow().outflow().ForgiveStall(now);
  if (results_.Settle(now, lane_.lease(), outbox)) lane_.ReportSoon();
  tasks_.Feed(now, lane_.granted() && !lane_.paused() && leaving_.wish() == pb::RUN, outbox);
  if (tasks_.TakeBackIfDue(now, outbox)) lane_.ReportSoon();
  departure_.SetBusy(now, !held_.chunks().empty());
  MaybeLeave(now, outbox);
  lane_.ReportIfDue(now, outbox);
}

void Session::Tick(Instant now, Outbox& outbox) {
  NoticePause(now);
  ticked_ = now;
  leaving_.Tick(now);
  LeaveIfDue(now, outbox);
  lane_.Tick(now, outbox);
  batches_.AskSpecs(now, lane_.granted(), outbox);
  results_.FlushDueChunks(now, outbox);
  conversations_.Tick(now, outbox);
  Settle(now, outbox);
  batches_.SayFinished(now, lane_.granted(), tasks_.schedule().idle(), outbox);
  member_.Tick(now, outbox, [&](pb::Heartbeat& heartbeat) { Fill(now, heartbeat); });
  if (std::string warning = member_.TakeWarning(); !warning.empty()) {
    Count("R18");
    notices_.push_back(std::move(warning));
  }
}

Instant Session::NextDeadline() const {
  if (Done()) return kNever;
  // Where nothing is due for longer than a lease, a pause that long would not be noticed.
  return std::min({member_.NextDeadline(), lane_.NextDeadline(), results_.NextDeadline(),
                   leaving_.NextDeadline(), departure_.NextDeadline(), batches_.NextDeadline(),
                   tasks_.NextDeadline(), conversations_.NextDeadline(),
                   ticked_ + options_.lease / 2});
}

Instant Session::HoldsTasksUntil() const {
  return lane_.MayRunOldCopies() ? Instant::min() : After(NextDeadline(), options_.pause_after);
}

bool Session::Done() const { return leaving_.gone() || !member_.refused().empty(); }

int Session::ExitCode() const {
  if (begins_again_) return kBeginAgain;
  return member_.refused().empty() && !departure_.is_lost() && !is_revoked_ ? 0 : kCouldNotWork;
}

void Session::CheckInvariants() const {
  held_.CheckInvariants();
  tasks_.schedule().CheckInvariants(held_);
  FANMILL_CHECK(held_.chunks().size() <= options_.chunks_max);
  for (const auto& [id, chunk] : held_.chunks()) {
    FANMILL_CHECK(!batches_.IsDead(chunk.batch()) || (chunk.forsaken && chunk.in_slots > 0),
                  "a dead batch may only have running tasks");
  }
  for (uint32_t slot = 0; slot < options_.slots; ++slot) {
    const worker::Bite* bite = tasks_.schedule().InSlot(slot);
    FANMILL_CHECK(
        bite == nullptr || !batches_.IsDead(bite->batch) || batches_.IsStopping(bite->batch),
        "running tasks of a dead batch must be stopping");
  }
  FANMILL_CHECK(!leaving_.leaving() || running() == 0, "a leaving worker must be idle");
}

void Session::OnControl(Instant now, const pb::Envelope& envelope, Outbox& outbox) {
  const Member::Event event = member_.Handle(now, envelope, outbox);
  if (member_.FarewellAnswered()) leaving_.Answered();
  switch (event) {
    case Member::Event::kNothing:
      // An idle cluster sends no further state, and the batch would keep its folders.
      if (holds_unlisted_batch_) ForgetBatches();
      return;
    case Member::Event::kWelcomed:
      Count("R10");
      return OnState(now, outbox);
    case Member::Event::kNewState:
      Count("R12");
      return OnState(now, outbox);
    case Member::Event::kRefused:
      notices_.push_back("the controller at " + options_.controller +
                         " rejected this worker: " + member_.refused());
      return;
  }
}

void Session::OnState(Instant now, Outbox& outbox) {
  const pb::ClusterState& state = member_.state();
  if (results_.KnowSink(now, outbox)) lane_.Echo(outbox);  // R23: the next probe may come late.
  lane_.Know(now, state.ventilator_epoch(), state.ventilator().lease(), outbox);
  for (const pb::BatchState& batch : state.batches()) OnBatchState(now, batch, outbox);
  ForgetBatches();
  Obey(now, state.wish(), true, state.generation(), outbox);
  for (const pb::WorkerWish& wish : state.workers()) {
    if (wish.number() != member_.number()) continue;
    Obey(now, wish.wish(), false, wish.generation(), outbox);
  }
}

void Session::ForgetBatches() {
  holds_unlisted_batch_ = tasks_.ForgetBatches();
  loads_.ForgetBatches();
}

void Session::OnBatchState(Instant now, const pb::BatchState& state, Outbox& outbox) {
  const uint32_t batch = state.batch();
  if (!state.started() && !state.ended() && state.generation() == 0) return;
  if (!CheckStamp(now, batch, state.stamp(), outbox)) return;
  if (state.generation() != 0) tasks_.KillBatch(now, batch, state.generation(), outbox);
  const auto ago = [now](uint64_t age_us) {
    return now - Micros(static_cast<int64_t>(std::min(age_us, kDurationMax)));
  };
  if (state.started()) accounts_.BatchStarted(now, batch, ago(state.start_age_us()));
  if (!state.ended()) return;
  const Instant end = ago(state.end_age_us());
  const Instant start = state.started() ? ago(state.start_age_us()) : end;
  if (!accounts_.BatchEnded(now, batch, start, end)) return;
  if (batches_.CloseTools(batch)) {  // R207
    return outbox.Send(PeerId{Channel::kExecutor}, StopTasks{batch, false});
  }
  member_.News(now);  // The report waits for the account.
}

void Session::OnSignal(Instant now, const Signal& signal, Outbox& outbox) {  // R13
  Count("R13");
  member_.OnSignal(now);
  const bool kill = signal.verb == Signal::Verb::kKill;
  if (!kill && signal.verb != Signal::Verb::kDrain) return;
  const pb::Wish wish = kill ? pb::KILL : pb::DRAIN;
  switch (signal.topic) {
    case Signal::Topic::kAll:
      return Obey(now, wish, true, signal.generation, outbox);
    case Signal::Topic::kWorker:
      if (signal.id != member_.number()) return;
      return Obey(now, wish, false, signal.generation, outbox);
    case Signal::Topic::kBatch:
      if (kill) tasks_.KillBatch(now, signal.id, signal.generation, outbox);
      return;
  }
}

void Session::OnStopAsked(Instant now, const StopAsked& asked, Outbox& outbox) {  // R103
  Count("R103");
  departure_.OnStopSignal(now);
  if (asked.times > 1) {
    notices_.push_back("stopping at once: killing the running tasks (" + std::to_string(running()) +
                       ")");
    return Obey(now, pb::KILL, false, 0, outbox);
  }
  notices_.push_back("stopping: taking no more tasks and waiting for the running ones (" +
                     std::to_string(running()) + "); a second signal kills them");
  Obey(now, pb::DRAIN, false, 0, outbox);
}

void Session::LeaveIfDue(Instant now, Outbox& outbox) {  // R130
  const worker::Departure::Reason due = departure_.TakeDue(now);
  if (due.wish <= (begins_again_ ? pb::RUN : leaving_.wish())) return;
  Count("R130");
  notices_.push_back((due.wish == pb::KILL ? "stopping the running tasks and leaving: "
                                           : "taking no more tasks and leaving: ") +
                     due.text);
  Obey(now, due.wish, false, 0, outbox);
}

void Session::Obey(Instant now, pb::Wish wish, bool cluster, uint64_t generation, Outbox& outbox) {
  if (wish != pb::RUN) begins_again_ = false;
  if (!leaving_.Obey(now, wish, cluster, generation)) return;
  Count(wish == pb::KILL ? "R101" : "R100");
  accounts_.BecomeDraining(now);
  member_.News(now);  // status shows that it drains
  tasks_.GiveBackAll(now);
  lane_.ReportSoon();
  if (wish != pb::KILL) {
    outbox.Send(PeerId{Channel::kExecutor}, DrainSlots());
  } else if (leaving_.BeginSweep()) {
    outbox.Send(PeerId{Channel::kExecutor}, StopTasks{0, false});
  }
}

// Returns false if this worker knows another batch with the number.
bool Session::CheckStamp(Instant now, uint32_t batch, uint64_t stamp, Outbox& outbox) {
  if (batches_.stamps().Learn(batch, stamp)) return true;
  BeginAgain(now, "another batch now has the number " + std::to_string(batch), outbox);
  return false;
}

// Both signs pass by themselves if the controller is only behind the ventilator.
void Session::CheckState(Instant now, Outbox& outbox) {
  const pb::ClusterState& state = member_.state();
  const bool has_fallen =
      !lane_.granted() && state.ventilator_epoch() != 0 && state.ventilator_epoch() < lane_.epoch();
  const bool has_revived = std::ranges::any_of(state.batches(), [this](const pb::BatchState& each) {
    return each.phase() == pb::RUNNING && !each.ended() && batches_.IsDead(each.batch());
  });
  if (!has_fallen && !has_revived) {
    contradicted_since_ = kNever;
    return;
  }
  contradicted_since_ = std::min(contradicted_since_, now);
  if (now < contradicted_since_ + options_.lease) return;
  BeginAgain(now, has_fallen ? "the ventilator's epoch has fallen" : "a cancelled batch runs again",
             outbox);
}

// Many parts keep something under the number of a batch. A new incarnation has none of it.
void Session::BeginAgain(Instant now, const std::string& evidence, Outbox& outbox) {
  if (leaving_.wish() == pb::KILL) return;
  Count("R214");
  const bool stays = leaving_.wish() == pb::RUN;
  notices_.push_back("a server has returned with an older or an empty state (" + evidence +
                     "); this worker stops its tasks" + (stays ? ", and joins again" : ""));
  Obey(now, pb::KILL, false, 0, outbox);
  begins_again_ = stays;
}

void Session::OnStopped(Instant now, const TasksStopped& stopped) {
  if (stopped.left > 0) {
    notices_.push_back(
        "could not kill all processes of " +
        (stopped.batch == 0 ? "the tasks" : "batch " + std::to_string(stopped.batch)) + " (" +
        std::to_string(stopped.left) +
        " left), so this worker does not confirm that they have ended. Find them with ps, and kill "
        "them as their owner");
  }
  if (stopped.batch == 0) {
    lane_.ReportSoon();  // the last word on what goes back
    return leaving_.Swept(stopped.left == 0);
  }
  if (stopped.left == 0) batches_.Stopped(now, stopped.batch);
}

void Session::SetStalls(Instant now, std::map<uint32_t, std::string> stalls) {
  if (stalls != stalls_) member_.News(now);
  stalls_ = std::move(stalls);
}

void Session::Fill(Instant now, pb::Heartbeat& heartbeat) {
  batches_.AddReceipts(heartbeat);
  leaving_.AddReceipts(heartbeat);
  for (const pb::BatchState& batch : member_.state().batches()) {  // R95
    if (!accounts_.Knows(batch.batch()) || !(batch.ended() || leaving_.leaving())) continue;
    if (batches_.IsClosingTools(batch.batch()) && !leaving_.leaving()) continue;  // R207
    *heartbeat.add_accounts() = AccountOf(now, batch.batch());
  }
  if (now >= so_far_due_ && !leaving_.leaving()) AddAccountsSoFar(now, heartbeat);
  for (const auto& [batch, why] : stalls_) {  // R224
    if (heartbeat.stalls_size() == kStallsMax) break;
    pb::Stall& stall = *heartbeat.add_stalls();
    stall.set_batch(batch);
    stall.set_why(why.substr(0, kStallBytesMax));
  }
  heartbeat.set_running(running());
  if (const uint32_t busy = tasks_.schedule().busy(); busy != running())
    heartbeat.set_busy_slots(busy);
  heartbeat.set_leaving(leaving_.leaving());
  heartbeat.set_draining(leaving_.wish() != pb::RUN);
}

void Session::AddAccountsSoFar(Instant now, pb::Heartbeat& heartbeat) {  // R270
  const auto& batches = member_.state().batches();
  for (int left = batches.size(); left > 0 && heartbeat.so_far_size() < kSoFarAccountsMax; --left) {
    const pb::BatchState& batch = batches[static_cast<int>(so_far_turn_++ % batches.size())];
    if (!batch.started() || batch.ended() || !accounts_.Knows(batch.batch())) continue;
    if (now < accounts_.Origin(batch.batch()) + kSoFarAfter) continue;
    *heartbeat.add_so_far() = AccountOf(now, batch.batch());
    so_far_due_ = now + kSoFarEvery;
  }
}

pb::SlotAccount Session::AccountOf(Instant now, uint32_t batch) {
  pb::SlotAccount account = accounts_.Account(now, batch);
  account.set_stamp(batches_.stamps().Of(batch));
  account.set_round_trip_us(static_cast<uint64_t>(member_.round_trip().count()));
  loads_.Fill(batches_.SpecOf(batch), account);
  return account;
}

void Session::MaybeLeave(Instant now, Outbox& outbox) {
  if (leaving_.wish() == pb::RUN || leaving_.leaving() || running() > 0) return;
  if (leaving_.WaitsForResults() && held_.HasResults()) return;
  if (leaving_.BeginSweep()) outbox.Send(PeerId{Channel::kExecutor}, StopTasks{0, false});
  if (!leaving_.swept()) return;
  leaving_.Leave(now);
  if (!member_.joined()) return leaving_.Answered();  // nobody knows this worker
  member_.News(now);
}

}  // namespace fanmill
