#include "controller/joining/admission.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "controller/batch/owners.h"
#include "lib/core/access.h"
#include "lib/core/epoch.h"
#include "lib/core/names.h"
#include "lib/core/printable.h"
#include "lib/core/revisions.h"

namespace fanmill::control {
namespace {

constexpr size_t kEndpointBytesMax = 256;
constexpr int64_t kWorkersAtFullPace = 50;

bool IsRole(pb::Role role) { return role == pb::VENTILATOR || role == pb::SINK; }

bool EndpointsFit(const pb::Endpoints& endpoints) {
  for (const std::string* endpoint : {&endpoints.lease(), &endpoints.acks(), &endpoints.intake(),
                                      &endpoints.results(), &endpoints.facts()}) {
    if (endpoint->size() > kEndpointBytesMax) return false;
  }
  return true;
}

bool NamesWhatOthersNeed(pb::Role role, const pb::Endpoints& endpoints) {
  if (role == pb::SINK) return !endpoints.results().empty() && !endpoints.facts().empty();
  return !endpoints.lease().empty() && !endpoints.acks().empty() && !endpoints.intake().empty();
}

bool Same(const pb::Endpoints& a, const pb::Endpoints& b) {
  return a.lease() == b.lease() && a.acks() == b.acks() && a.intake() == b.intake() &&
         a.results() == b.results() && a.facts() == b.facts();
}

// Returns true if a later controller needs the times of the member's silence for a report. R273
bool RecordsSilence(const ControllerState& state, const Member& member) {
  return member.role == pb::WORKER && member.ran && !member.left && !state.batches.empty() &&
         state.options.clock.HasDate();
}

}  // namespace

// R10
void Admission::OnHello(Instant now, PeerId from, const Wire& wire, Outbox& outbox) {
  const pb::Role role = wire.envelope->role();
  const pb::Hello& hello = wire.envelope->hello();
  if (role == pb::CLIENT) return Welcome(now, from, pb::CLIENT, 0, outbox);
  if (role != pb::WORKER && !IsRole(role)) return state_.Count("unexpected");
  if (hello.revision() < kRevisionMin) {  // R153
    state_.Count("too_old");
    return Refuse(
        from,
        absl::StrCat("it has ", VersionText(hello.version(), hello.revision()),
                     ", and the controller has ", VersionText(state_.options.version, kRevision),
                     ", which admits nothing below revision ", kRevisionMin,
                     "; install the controller's version of Fanmill on this host"),
        outbox);
  }
  if (role == pb::WORKER) return OnWorkerHello(now, from, wire, outbox);
  OnRoleHello(now, from, wire, outbox);
}

// R14
void Admission::OnRoleHello(Instant now, PeerId from, const Wire& wire, Outbox& outbox) {
  const pb::Envelope& envelope = *wire.envelope;
  const pb::Hello& hello = envelope.hello();
  const pb::Role role = envelope.role();
  const std::string the_role = absl::StrCat("the ", std::string(RoleName(role)));
  if (!EndpointsFit(hello.endpoints()) || !NamesWhatOthersNeed(role, hello.endpoints())) {
    return Refuse(from,
                  absl::StrCat(the_role,
                               " did not send the addresses at which it can be reached, or one is "
                               "too long; start it with --listen and --advertise"),
                  outbox);
  }
  const std::optional<uint64_t> pinned = state_.members.Pinned(role);
  if (!pinned.has_value()) {
    pb::BookRecord record;
    record.mutable_pinned()->set_role(role);
    record.mutable_pinned()->set_directory(hello.directory());
    state_.book.Write(std::move(record), 0, outbox);
    return state_.WaitForBook(from, wire);
  }
  if (*pinned != hello.directory()) {
    state_.Count("R14");
    return Refuse(from,
                  absl::StrCat(the_role,
                               " of this cluster uses another state directory; start it "
                               "with its previous --state, or start a new "
                               "cluster with a new --state for the controller too"),
                  outbox);
  }
  const Member* before =
      role == pb::VENTILATOR ? state_.members.ventilator() : state_.members.sink();
  if (before != nullptr && envelope.epoch() < before->incarnation) {
    state_.Count("R14");
    return Refuse(from,
                  absl::StrCat("a newer instance of ", the_role,
                               " has joined; stop this one. If its state is a restored copy, "
                               "correct the clock of its machine"),
                  outbox);
  }
  if (before != nullptr && before->live() && envelope.epoch() != before->incarnation &&
      StartsOf(envelope.epoch()) <= StartsOf(before->incarnation) &&
      !Same(before->hello.endpoints(), hello.endpoints())) {
    return OnRival(now, from, envelope.epoch(), *before, outbox);
  }
  Join(now, envelope, Trimmed(hello), outbox);
  Welcome(now, from, role, 0, outbox);
}

// The rival repeats its Hello, and joins if the present server falls silent.
void Admission::OnRival(Instant now, PeerId from, uint64_t epoch, const Member& present,
                        Outbox& outbox) {
  Rival& rival = rivals_[present.role];
  if (rival.epoch != epoch) rival = {epoch, now};
  if (present.heard < rival.since + state_.options.lease) return;
  state_.Count("R14");
  Refuse(from,
         absl::StrCat(MemberName(present),
                      " of this cluster still runs, and this one has an older copy of its state. "
                      "To restore that copy, stop the running one first"),
         outbox);
}

// R15
void Admission::OnWorkerHello(Instant now, PeerId from, const Wire& wire, Outbox& outbox) {
  const pb::Envelope& envelope = *wire.envelope;
  pb::Hello hello = Trimmed(envelope.hello());
  if (wire.bearer != nullptr) hello.set_ticket(wire.bearer->name);  // R239
  const Member* known = state_.members.Find(pb::WORKER, envelope.epoch());
  if (known == nullptr && state_.members.Full()) {
    state_.Count("workers_full");
    return Refuse(from,
                  absl::StrCat("this cluster already has ", state_.options.workers_max,
                               " workers, the maximum; start fewer workers with more slots each"),
                  outbox);
  }
  // Gone and back: its number may have another owner by now.
  const uint32_t asked = known != nullptr ? known->hello.number() : hello.number();
  const bool keeps = known != nullptr && !known->gone;
  hello.set_number(keeps ? asked : state_.members.NumberFor(asked));
  if (!keeps && asked != 0 && hello.number() == asked) state_.Count("R15");
  const Member& worker = Join(now, envelope, std::move(hello), outbox);
  Welcome(now, from, pb::WORKER, worker.hello.number(), outbox);
}

Member& Admission::Join(Instant now, const pb::Envelope& envelope, pb::Hello hello,
                        Outbox& outbox) {
  const pb::Role role = envelope.role();
  Member* member = state_.members.Find(role, envelope.epoch());
  const bool fresh = member == nullptr;
  const bool was_gone = !fresh && member->gone;
  const bool moved = fresh || !Same(member->hello.endpoints(), hello.endpoints());
  const bool renumbered = !fresh && member->hello.number() != hello.number();
  if (fresh) member = &state_.members.Add(now, role, envelope.epoch(), hello);
  member->hello = std::move(hello);
  state_.waits.OnHeard(now, *member, HeartbeatEvery(role));
  state_.members.Return(now, *member);
  member->asked = member->asked || state_.wishes.wish() != pb::RUN;
  if (fresh || moved || renumbered || (was_gone && RecordsSilence(state_, *member))) {
    compaction_.WriteMember(now, *member, outbox);
  }
  if (fresh || was_gone) {
    NoticeJoin(*member);
    ReviewOwed(*member);
  }
  // A number that a silent worker had may be this one's now.
  if (!state_.worker_wishes.empty() && (fresh || was_gone || renumbered)) state_.view.Changed();
  if (role != pb::WORKER) {
    if (moved) {
      if (role == pb::VENTILATOR) state_.members.SetReady({});
      if (role == pb::VENTILATOR && fresh) updates_.OnNewVentilator();
      state_.ChangedForAll(outbox);
      if (role == pb::SINK) sink_.ConnectFacts(now, outbox);
    }
    return *member;
  }
  for (auto& [id, batch] : state_.batches) {
    if (member->live() && batch.started && !batch.closed) starts_.Serve(batch, *member, now);
  }
  return *member;
}

void Admission::NoticeJoin(const Member& member) {
  const uint32_t slots = member.hello.slots();
  state_.Notice(absl::StrCat(MemberName(member), " joined",
                             slots == 0 ? "" : absl::StrCat(", slots: ", slots)));
}

// R19: however many workers there are, all of them together speak so often. What is urgent they say
// at once (R13).
Duration Admission::HeartbeatEvery(pb::Role role) const {
  if (role != pb::WORKER) return state_.options.heartbeat_every;
  const auto workers = static_cast<int64_t>(state_.members.workers().size());
  const Duration shared = state_.options.heartbeat_every * workers / kWorkersAtFullPace;
  return std::max(state_.options.heartbeat_every, std::min(shared, 2 * state_.options.lease));
}

// R19: roughly that, counted from its next heartbeat, so that many speak at the same moments.
Duration Admission::TellHowOften(const Member& member) const {
  const Duration step = state_.options.heartbeat_every / 2;
  const Duration late = step / 8;  // that a heartbeat may be without missing its moment
  return Together(member.due + HeartbeatEvery(member.role) + late, step) - member.due;
}

// `number`: of a worker; 0: of others.
void Admission::Welcome(Instant now, PeerId to, pb::Role role, uint32_t number, Outbox& outbox) {
  state_.Count("R10");
  pb::Envelope envelope = state_.NewReply();
  pb::Welcome& welcome = *envelope.mutable_welcome();
  welcome.set_cluster(state_.options.cluster);
  welcome.set_number(number);
  welcome.set_revision(role == pb::CLIENT ? state_.members.revision() : kRevision);  // R153
  welcome.set_signal(state_.options.signal);
  welcome.set_heartbeat_us(static_cast<uint64_t>(HeartbeatEvery(role).count()));
  *welcome.mutable_state() = state_.ClusterState(now);
  if (role == pb::VENTILATOR) {
    for (const auto& [incarnation, worker] : state_.members.workers()) {
      // One that is silent may work all the same.
      if (!worker.left) welcome.add_workers(incarnation);
    }
  }
  outbox.Send(to, std::move(envelope));
}

void Admission::Refuse(PeerId to, std::string reason, Outbox& outbox) {
  pb::Envelope envelope = state_.NewReply();
  envelope.mutable_refused()->set_reason(std::move(reason));
  envelope.mutable_refused()->set_protocol(envelope.protocol());
  outbox.Send(to, std::move(envelope));
}

void Admission::OnHeartbeat(Instant now, PeerId from, const Wire& wire, Outbox& outbox) {
  const pb::Envelope& envelope = *wire.envelope;
  const pb::Heartbeat& heartbeat = envelope.heartbeat();
  if (envelope.role() == pb::GUARDIAN) return OnDeath(now, envelope, outbox);
  Member* member = state_.members.Find(envelope.role(), envelope.epoch());
  // One that is back from silence says Hello, so that no number has two owners.
  if (member == nullptr || (member->gone && !member->left)) {
    state_.Count("R11");  // R11
    pb::Envelope reply = state_.NewReply();
    reply.mutable_heartbeat_reply()->set_unknown(true);
    return outbox.Send(from, std::move(reply));
  }
  const Duration next = Believable(heartbeat.next_us());
  state_.members.Heard(now, *member, next);
  state_.waits.OnHeard(now, *member, next);
  if (IsRole(member->role)) state_.waits.OnServerHeartbeat(now, *member, heartbeat);
  if (std::exchange(member->is_recovered, false) && member->live()) {
    RecordReturn(*member, state_.batches);
  }
  if (heartbeat.unheard()) {  // before the reply: who has that should have heard this
    state_.Count("R18");
    state_.Send({Signal::Topic::kWorker, member->hello.number(), Signal::Verb::kAsk, 0}, outbox);
  }
  if (member->role == pb::WORKER) {
    receipts_.OnReceipts(now, *member, heartbeat, outbox);
  } else if (member->role == pb::VENTILATOR && member->live()) {
    state_.members.SetReady(heartbeat.ready());
    if (heartbeat.sees_congestion()) state_.members.ExcuseReady(now);
    updates_.OnProgress(now, heartbeat, outbox);
  } else if (member->role == pb::SINK) {
    if (heartbeat.has_free_bytes()) member->free_bytes = heartbeat.free_bytes();
    RangeSet dropped;
    RangeSet::Unpack(heartbeat.dropped(), uint64_t{1} << 32, &dropped);
    for (const auto& [begin, end] : dropped.ranges()) state_.dropped.Add(begin, end);  // R68
    constexpr size_t kDroppedRangesMax = 4096;  // Clients ask the sink about older batches.
    while (state_.dropped.range_count() > kDroppedRangesMax) state_.dropped.TakeRun(UINT64_MAX);
    if (state_.view.HearOfLedger(heartbeat.ledger_through())) state_.ChangedForAll(outbox);  // R17
  }
  if (heartbeat.leaving() && !member->left) {
    if (member->role != pb::WORKER) member->confirmed = true;
    state_.Notice(absl::StrCat(MemberName(*member), " leaves"));
    OnLeaving(now, *member, outbox);
  }
  // Who leaves exits once it is answered, and cannot say it again.
  if (state_.book.durable() < member->left_row) return state_.WaitForBook(from, wire);
  if (shutdowns_.WaitsForTheOthers(from, *member, heartbeat.sequence())) return;
  AnswerHeartbeat(now, from, *member, heartbeat, outbox);
}

void Admission::AnswerHeartbeat(Instant now, PeerId to, const Member& member,
                                const pb::Heartbeat& heartbeat, Outbox& outbox) {
  pb::Envelope envelope = state_.NewReply();
  pb::HeartbeatReply& reply = *envelope.mutable_heartbeat_reply();
  reply.set_state_version(state_.view.version());
  reply.set_sequence(heartbeat.sequence());
  reply.set_revision(kRevision);  // R153
  reply.set_heartbeat_us(static_cast<uint64_t>(TellHowOften(member).count()));
  reply.set_checkup(state_.checkup.OnHeartbeat(now, member, heartbeat));
  if (reply.checkup() != 0) Checkup::AddPeers(member, state_.members, reply);
  if (reply.checkup() != 0 && member.role == pb::WORKER) reply.set_prune(state_.checkup.prune());
  if (member.role == pb::VENTILATOR && !state_.unknown.empty()) {  // R172
    *reply.mutable_missing() = state_.unknown.Pack();
  }
  if (member.role == pb::SINK) NameOwners(state_, heartbeat.ownerless(), reply);  // R230
  for (const pb::BatchProgress& progress : heartbeat.batches()) {                 // R216
    if (state_.IsOfOtherBatch(progress)) reply.add_taken(progress.batch());
  }
  if (heartbeat.state_version() != state_.view.version()) {
    *reply.mutable_state() = state_.ClusterState(now);  // R12
  }
  outbox.Send(to, std::move(envelope));
}

// R104: in the name of the worker, which cannot come back. Nobody waits for an answer.
void Admission::OnDeath(Instant now, const pb::Envelope& envelope, Outbox& outbox) {
  Member* worker = state_.members.Find(pb::WORKER, envelope.epoch());
  if (worker == nullptr || worker->left) return state_.Count("stray_death");
  state_.Count("R104");
  const std::string& cause = envelope.heartbeat().death();
  worker->death = cause.empty() ? "unknown cause" : Printable(cause, kTextBytesMax);
  for (const pb::Receipt& receipt : envelope.heartbeat().receipts()) {
    receipts_.OnReceipt(now, *worker, receipt, true, outbox);
  }
  state_.Notice(absl::StrCat(MemberName(*worker), " died; its tasks ",
                             worker->confirmed ? "have been stopped" : "may still be running"));
  OnLeaving(now, *worker, outbox);
}

void Admission::OnLeaving(Instant now, Member& member, Outbox& outbox) {
  state_.members.Leave(now, member);
  EndWorkerWish(member);
  ReviewOwed(member);
  RecordAway(member, now, state_.batches);
  compaction_.WriteMember(now, member, outbox);
  member.left_row = state_.book.last();
  OnAway(now, outbox);
}

// R16
void Admission::Sweep(Instant now, Outbox& outbox) {
  const Membership::Swept swept = state_.members.Sweep(now);
  for (const Member& member : swept.gone) {
    state_.Count("R16");
    state_.Notice(absl::StrCat("no contact with ", MemberName(member), " for ",
                               (now - member.heard) / Seconds(1), " s; it is listed as gone"));
    RecordAway(member, member.heard, state_.batches);
    if (RecordsSilence(state_, member)) compaction_.WriteMember(member.heard, member, outbox);
    ReviewOwed(member);
  }
  for (Member member : swept.forgotten) {
    EndWorkerWish(member);
    if (member.left) continue;
    member.left = true;
    compaction_.WriteMember(kNever, member, outbox);
  }
  if (!swept.forgotten.empty()) compaction_.ForgetMembers(outbox);
  if (!swept.gone.empty()) OnAway(now, outbox);
}

// Somebody left or is gone: nobody waits for its words any more.
void Admission::OnAway(Instant now, Outbox& outbox) {
  if (state_.members.ventilator() == nullptr || !state_.members.ventilator()->live()) {
    state_.members.SetReady({});
  }
  updates_.CheckBatches(now, outbox);
  shutdowns_.AdvanceShutdown(now, outbox);
}

// The state lists an ended batch as long as one is there that owes its receipt for it. R92
void Admission::ReviewOwed(const Member& member) {
  if (state_.reports.Owes(member.incarnation)) state_.view.Changed();
}

// The state must not list the wish when another worker has the number.
void Admission::EndWorkerWish(const Member& worker) {
  if (state_.worker_wishes.End(worker.incarnation)) state_.view.Changed();
}

}  // namespace fanmill::control
