#include "sink/ledger.h"

#include <algorithm>
#include <utility>

#include "lib/core/check.h"
#include "lib/core/failed_results.h"

namespace fanmill {
namespace {

// A tick this much too late means that the process stood still, not that the others fell silent.
constexpr Duration kPauseMin = Seconds(1);

MemberOptions MemberOptionsOf(const LedgerOptions& options) {
  MemberOptions member(pb::SINK, options.epoch, options);
  *member.hello.mutable_endpoints() = options.endpoints;
  member.hello.set_durability(options.durability);
  return member;
}

void RefuseOtherStamp(PeerId from, const pb::Envelope& envelope, const LedgerScene& scene) {
  if (from.channel != Channel::kFacts) return scene.Count("R213");
  scene.Count("R215");
  if (!envelope.has_store_request()) {
    return scene.outbox.Send(from,
                             LostBatchReply(scene.self, StampedBatch(envelope), envelope.stamp()));
  }
  pb::Envelope reply = NewEnvelope(scene.self);
  reply.mutable_store_reply()->set_request(envelope.store_request().request());
  reply.mutable_store_reply()->set_has_ended(true);
  scene.outbox.Send(from, std::move(reply));
}

// Returns true if only the ventilator's list can decide on the request. Its sender repeats it. R297
bool AwaitsSharedList(const Wire& wire, const Batches& batches) {
  if (batches.KnowsShared() || !IsPerson(wire)) return false;
  const pb::ReadRequest& read = wire.envelope->read_request();
  const pb::StoreRequest& store = wire.envelope->store_request();
  const Batch* const batch = batches.Find(ReadsFiles(store)  ? store.batch()
                                          : read.only_ends() ? 0
                                                             : read.batch());
  return batch != nullptr && !batch->owner.empty() && !batch->forgotten() &&
         !Sender::Of(wire).Owns(*batch);
}

}  // namespace

Ledger::Ledger(LedgerOptions options)
    : options_(std::move(options)),
      member_(MemberOptionsOf(options_)),
      ack_link_(options_.lease),
      reads_(options_.reads) {}

void Ledger::Start(Instant now, Outbox& outbox) { member_.Start(now, outbox); }

void Ledger::Handle(Instant now, PeerId from, const Message& message, Outbox& outbox) {
  const size_t first = outbox.sent().size();
  std::visit(
      Overloaded{
          [&](const Wire& wire) { OnWire(now, from, wire, outbox); },
          [&](const Signal&) { member_.OnSignal(now); },  // R13
          [&](const BadFrame&) { Count("bad_frame"), Count("R1"); },
          [&](const Undeliverable& lost) { OnUndeliverable(now, lost, outbox); },
          [&](const JournalCheckpoint& piece) { OnCheckpoint(now, piece); },
          [&](const JournalRecovered& page) { OnRecovered(now, page, outbox); },
          [&](const JournalDurable& durable) { OnDurable(now, durable.through, outbox); },
          [&](const JournalRows& rows) { OnRows(now, rows, outbox); },
          [&](const JournalRoom& room) { room_.OnReport(room); },
          [&](const StopAsked&) {
            done_ = true;
            notices_.push_back(
                "the sink is stopping. Batches wait until it is restarted with the same --state; "
                "workers keep the results that it has not acknowledged");
          },
          [&](const auto&) { Count("unexpected"); },
      },
      message);
  conversations_.Divert(now, first, outbox);
  NoteReads(now, outbox);
}

void Ledger::OnWire(Instant now, PeerId from, const Wire& wire, Outbox& outbox) {
  const pb::Envelope& envelope = *wire.envelope;
  if (from.channel == Channel::kControl) return OnControl(now, envelope, outbox);
  if (phase_ == Phase::kRecovering) return Count("too_early");
  if (!member_.IsOurs(envelope.cluster())) return Count("R3");
  if (from.channel == Channel::kResults) {
    return envelope.has_slice() ? OnResultSlice(now, from, wire, outbox)
                                : OnWhole(now, from, wire, outbox);
  }
  const std::optional<Message> request = conversations_.Receive(now, from, wire, outbox);
  if (!request.has_value()) return;
  const auto* const whole = std::get_if<Wire>(&*request);
  whole != nullptr ? OnWhole(now, from, *whole, outbox) : Count("bad_frame");
}

void Ledger::OnResultSlice(Instant now, PeerId from, const Wire& wire, Outbox& outbox) {  // R250
  const bool awaits_disk = commit_.held_bytes() > options_.memory_bytes / 2;
  const Inflows::Arrival arrival = result_flows_.OnSlice(now, from, wire, awaits_disk);
  if (arrival.joined.has_value()) {
    const Message message = DecodeJoined(from.channel, wire, *arrival.joined);
    if (const auto* const bad = std::get_if<BadFrame>(&message)) {
      Count("bad_frame");
      const std::optional<Wire> failed = FailedResultsOf(*arrival.joined, bad->reason);  // R117
      if (failed.has_value()) OnWire(now, from, *failed, outbox);
    } else {
      OnWire(now, from, std::get<Wire>(message), outbox);
    }
  }
  if (!ack_link_.connected()) return;
  for (const Inflows::Answer& answer : arrival.answers) {
    if (answer.credit.wait()) Count("R248");
    acks_.Credit(answer.sender, answer.credit, commit_.written() - commit_.durable());
  }
  acks_.Flush(member_.identity(), commit_.durable(), room_.ReportedBytes(), outbox);
}

void Ledger::OnWhole(Instant now, PeerId from, const Wire& wire, Outbox& outbox) {
  const pb::Envelope& envelope = *wire.envelope;
  // Pieces have the names of their bytes, so a stamp does not matter for them.
  const bool reads_pieces =
      !envelope.store_request().get().empty() || envelope.store_request().has_source();
  if (!reads_pieces && batches_.IsTaken(StampedBatch(envelope), envelope.stamp())) {
    return RefuseOtherStamp(from, envelope, SceneNow(now, outbox));
  }
  if (AwaitsSharedList(wire, batches_)) return Count("too_early");
  switch (envelope.body_case()) {
    case pb::Envelope::kResults:
    case pb::Envelope::kOutput:
      return OnFromWorker(now, wire, outbox);
    case pb::Envelope::kProbeEcho:
      return OnProbe(now, envelope.probe_echo(), outbox);
    case pb::Envelope::kBatchOpen:
      if (epoch_.Admits(envelope, SceneNow(now, outbox)))
        Open(envelope.batch_open().batch(), envelope.stamp(), envelope.batch_open().owner(), now,
             outbox);
      return;
    case pb::Envelope::kFactsRequest:
      return OnFacts(now, from, envelope, outbox);
    case pb::Envelope::kSummaryRequest:
      return SendSummary(from, envelope.summary_request(), SceneNow(now, outbox));
    case pb::Envelope::kReadRequest:
      if (envelope.read_request().has_details()) {
        return SendDetails(from, wire, SceneNow(now, outbox));
      }
      if (envelope.read_request().wants_stored()) {
        return deletions_.ListStored(from, envelope.read_request(), outbox);
      }
      reads_.Ask(from, wire, SceneNow(now, outbox));
      return deletions_.DeleteReleased(admission_.LacksRoom(now), SceneNow(now, outbox));
    case pb::Envelope::kPruneRequest:
      return deletions_.OnPrune(from, wire, SceneNow(now, outbox));
    case pb::Envelope::kStoreRequest:
      return OnStore(now, from, wire, outbox);
    default:
      Count("unexpected");
  }
}

void Ledger::OnControl(Instant now, const pb::Envelope& envelope, Outbox& outbox) {
  switch (member_.Handle(now, envelope, outbox)) {
    case Member::Event::kWelcomed:
    case Member::Event::kNewState:
      if (phase_ != Phase::kRecovering) OnState(now, outbox);
      break;
    case Member::Event::kRefused:
      done_ = true;
      notices_.push_back("the controller at " + options_.controller +
                         " rejected this sink: " + member_.refused());
      break;
    case Member::Event::kNothing:
      break;
  }
  if (member_.IsOurs(envelope.cluster()) && owners_.OnReply(envelope.heartbeat_reply())) {
    member_.News(now);
  }
  // A reply without a state confirms the last one.
  CloseGone(now, outbox);
  if (member_.FarewellAnswered()) done_ = true;  // R102
}

void Ledger::OnState(Instant now, Outbox& outbox) {
  const pb::ClusterState& state = member_.state();
  ack_link_.Follow(state, now, outbox);
  begun_.OnState();
  CloseGone(now, outbox);
  for (const pb::BatchState& known : state.batches()) {
    Batch* batch = BatchFor(known.batch(), now, outbox);
    if (batch == nullptr || !known.started()) continue;
    if (StampsDiffer(known.stamp(), batch->fold.stamp())) continue;
    const auto ago = [&](uint64_t age_us) { return now - Micros(std::min(age_us, kDurationMax)); };
    if (!batch->recovered && !batch->fold.HasMissedTime(ago(known.start_age_us()))) continue;
    batch->fold.ClockIs(ago(known.start_age_us()), known.ended() ? ago(known.end_age_us()) : now);
  }
  if (state.wish() == pb::RUN || state.leave_stage() < 3 || phase_ == Phase::kLeaving) return;
  Count("R102");
  phase_ = Phase::kLeaving;
  leave_by_ = now + options_.leave_wait;
  member_.News(now);
}

void Ledger::OnProbe(Instant now, const pb::ProbeEcho& echo, Outbox& outbox) {
  if (!echo.timed()) ack_link_.OnProbe(echo.lane(), now, outbox);  // R138
  if (!ack_link_.connected()) return Count("probe_without_ventilator");
  acks_.Probe(echo);
  acks_.Flush(member_.identity(), commit_.durable(), room_.ReportedBytes(), outbox);
}

void Ledger::OnFacts(Instant now, PeerId from, const pb::Envelope& envelope, Outbox& outbox) {
  const LedgerScene scene = SceneNow(now, outbox);
  if (!epoch_.Admits(envelope, scene)) return epoch_.RefuseIfCurrent(from, envelope, scene);
  batches_.TakeShared(envelope.epoch(), envelope.facts_request());
  const uint64_t written_before = commit_.written();
  for (const pb::BatchFacts& facts : envelope.facts_request().batches()) {
    WriteFacts(facts, now, outbox);
  }
  admission_.MakeRoomForTasks(envelope.facts_request(), scene);
  if (commit_.written() == written_before && epoch_.IsDurable()) {
    facts_replies_.Send(from.id, envelope.facts_request(), scene);
  } else {
    facts_replies_.SendAfter(commit_.written(), from.id, envelope.facts_request(), scene);
  }
}

void Ledger::OnRows(Instant now, const JournalRows& rows, Outbox& outbox) {
  if (rows.token == OutputSweep::kToken) {
    SpentRows spent = deletions_.OnSwept(rows, SceneNow(now, outbox));
    if (spent.rows.empty()) return;
    Count("R189");
    // Without a checkpoint, a restart would lose the run times of these tasks.
    checkpoints_.SaveWhenDue(SceneNow(now, outbox), std::ranges::max(spent.rows));
    deletions_.DeleteRows(std::move(spent), SceneNow(now, outbox));
  } else if (!store_.OnRows(rows, SceneNow(now, outbox))) {
    if (!BeginsAgainFor(rows, outbox)) reads_.OnRows(rows, SceneNow(now, outbox));
  } else if (const uint64_t damaged = store_.TakeDamaged(); damaged > 0) {
    Count("damaged_pieces", damaged);
    notices_.push_back(
        "the ledger has lost a piece of a file; check the disk. Tasks that need "
        "the file cannot start until it is sent again");
  }
}

void Ledger::OnStore(Instant now, PeerId from, const Wire& wire, Outbox& outbox) {
  const pb::StoreRequest& request = wire.envelope->store_request();
  const LedgerScene scene = SceneNow(now, outbox);
  if (store_.Declines(from, wire, scene)) return Count("R230");
  if (request.has_source()) return OnSource(now, from, *wire.envelope, outbox);
  if (!store_.is_loaded()) return Count("too_early");
  if (request.dropped().empty()) {
    Count(request.is_delivered() ? "R180" : request.holds().empty() ? "R179" : "R178");
  } else {
    Count("R205");
    room_.OnInputsDropped(request.batch());
  }
  pb::StoreReply room = admission_.AdmitPut(request, scene);
  if (std::ranges::any_of(request.holds(), &pb::Hold::is_delivered)) Count("R187");
  const uint64_t piece_bytes = store_.held().bytes();
  store_.Ask(from, Sender::Of(wire), request, std::move(room), scene);
  room_.OnPiecesChanged(piece_bytes);
}

void Ledger::OnSource(Instant now, PeerId from, const pb::Envelope& envelope, Outbox& outbox) {
  Count("R210");
  pb::Envelope answer = NewEnvelope(member_.identity());
  pb::StoreReply& reply = *answer.mutable_store_reply();
  reply.set_request(envelope.store_request().request());
  *reply.mutable_source() = sources_.Ask(now, envelope.epoch(), envelope.store_request().source());
  outbox.Send(from, std::move(answer));
}

void Ledger::OnUndeliverable(Instant now, const Undeliverable& undeliverable, Outbox& outbox) {
  Count("undeliverable");
  if (undeliverable.to.channel == Channel::kAcks) ack_link_.OnUndeliverable(now, outbox);
  if (undeliverable.to.channel != Channel::kFacts) return;
  if (undeliverable.unreachable) conversations_.ForgetPeer(undeliverable.to);
  reads_.OnUndeliverable(undeliverable);
  facts_replies_.Forget(undeliverable.to.id);
}

LedgerScene Ledger::SceneNow(Instant now, Outbox& outbox) {
  return {now, batches_, commit_.durable(), member_.identity(), counters_, outbox};
}

void Ledger::Tick(Instant now, Outbox& outbox) {
  const Instant due = NextDeadline();
  if (due != kNever && now - due > kPauseMin) member_.Excuse(now - due);  // R55
  member_.Tick(now, outbox, [this](pb::Heartbeat& heartbeat) {
    heartbeat.set_leaving(phase_ == Phase::kLeaving);
    if (phase_ == Phase::kRecovering) return;
    heartbeat.set_ledger_through(LastOpened());
    deletions_.Report(heartbeat);
    if (const auto bytes = room_.UsableBytes()) heartbeat.set_free_bytes(*bytes);
    owners_.Ask(heartbeat);
  });
  if (now >= leave_by_) done_ = true;
  if (phase_ == Phase::kRecovering) return;
  const size_t first = outbox.sent().size();
  deletions_.KeepNewest(SceneNow(now, outbox));
  deletions_.FitEndsToDisk(begun_, SceneNow(now, outbox));
  reads_.Advance(SceneNow(now, outbox));
  conversations_.Divert(now, first, outbox);
  conversations_.Tick(now, outbox);
  NoteReads(now, outbox);
  result_flows_.Tick(now);
}

Instant Ledger::NextDeadline() const {
  return std::min(
      {member_.NextDeadline(), reads_.NextDeadline(), conversations_.NextDeadline(), leave_by_});
}

void Ledger::CheckInvariants() const {
  FANMILL_CHECK(commit_.durable() <= commit_.written(), "a durable row must have been written");
  FANMILL_CHECK(reads_.open() <= options_.reads.readers, "too many readers");
  FANMILL_CHECK(facts_replies_.waiting() <= options_.askers_max, "too many waiting requests");
  sources_.CheckInvariants();
  for (const auto& [number, batch] : batches_.all()) {
    // A checkpoint's pieces add up only together.
    if (phase_ != Phase::kRecovering) batch.fold.CheckInvariants();
    FANMILL_CHECK(!(batch.closing && batch.fold.closed()), "a batch is closed once");
    FANMILL_CHECK(!batch.forgotten() || batch.fold.closed(),
                  "only an ended batch can be forgotten");
  }
}

}  // namespace fanmill
