#include "controller/controller.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/core/check.h"
#include "lib/core/limits.h"
#include "lib/core/names.h"

namespace fanmill {
namespace {

constexpr size_t kNoticesMax = 256;

}  // namespace

Controller::Controller(ControllerOptions options)
    : options_(std::move(options)),
      self_{pb::CONTROLLER, options_.epoch, options_.cluster},
      members_({options_.lease, options_.gone_shown, options_.workers_max, options_.gone_max}),
      reports_(options_.reports_max, options_.report_bytes_max),
      view_(options_.epoch) {
  FANMILL_CHECK(options_.cluster != 0, "a cluster needs an id");
}

// The book speaks first, then those who say Hello.
void Controller::Start(Instant, Outbox&) {}

void Controller::Handle(Instant now, PeerId from, const Message& message, Outbox& outbox) {
  NoticePause(now);
  std::visit(Overloaded{
                 [&](const Wire& wire) { OnWire(now, from, wire, outbox); },
                 [&](const JournalRecovered& page) { OnRecovered(now, page, outbox); },
                 [&](const JournalDurable& durable) { OnDurable(now, durable.through, outbox); },
                 [&](const BadFrame& bad) { OnBadFrame(from, bad, outbox); },
                 [&](const StopAsked&) { OnStopAsked(); },
                 [&](const Undeliverable&) { Count("undeliverable"); },
                 [&](const auto&) { Count("unexpected"); },
             },
             message);
  Leave(now);
}

void Controller::OnWire(Instant now, PeerId from, const Wire& wire, Outbox& outbox) {
  const pb::Envelope& envelope = *wire.envelope;
  if (!recovered_) return Count("before_recovery");
  if (envelope.cluster() != 0 && envelope.cluster() != options_.cluster) return OnStranger();
  if (book_.full()) return Count("book_full");
  switch (envelope.body_case()) {
    case pb::Envelope::kHello:
      return OnHello(now, from, wire, outbox);
    case pb::Envelope::kHeartbeat:
      return OnHeartbeat(now, from, wire, outbox);
    case pb::Envelope::kCommand:
      return OnCommand(now, from, wire, outbox);
    case pb::Envelope::kSummaryReply:
      facts_asked_ = kNever;
      return OnSummary(now, envelope.summary_reply().summary(), outbox);
    default:
      return Count("unexpected");
  }
}

// R3. A cluster's members go on asking for it, and cannot know why nobody answers.
void Controller::OnStranger() {
  Count("R3");
  if (std::exchange(heard_strangers_, true)) return;
  Notice(
      "ignoring processes that belong to another cluster. To continue that cluster, restart this "
      "controller with its previous --state; otherwise restart those processes");
}

// R1, R2
void Controller::OnBadFrame(PeerId from, const BadFrame& bad, Outbox& outbox) {
  Count("bad_frame");
  if (from.channel != Channel::kControl || !bad.protocol.has_value()) return Count("R1");
  Count("R2");
  const char* const remedy = *bad.protocol == 0 ? "set Envelope.protocol in every message"
                                                : "use the same version of Fanmill for both";
  Refuse(from,
         absl::StrCat("the controller uses protocol ", kProtocolVersion, ", and this process uses ",
                      *bad.protocol, "; ", remedy),
         outbox);
}

void Controller::OnStopAsked() {
  Notice(
      "the controller is stopping. Running tasks continue, but until it is restarted with the same "
      "--state, no batch starts, and commands such as cancel and shutdown get no reply");
  done_ = true;
}

// After a pause of our own everybody looks silent, though they spoke to us meanwhile.
void Controller::NoticePause(Instant now) {
  const Instant heard = std::exchange(last_step_, now);
  const Instant due = std::max(heard, NextDeadline());
  if (due == kNever || now <= After(due, options_.pause)) return;
  Count("paused");
  members_.Excuse(now - heard);
}

void Controller::Tick(Instant now, Outbox& outbox) {
  NoticePause(now);
  const bool has_restarted = now >= ask_all_at_;  // R13
  if (has_restarted) ask_all_at_ = kNever;
  if (checkup_.Tick(now) || has_restarted) {
    Send({Signal::Topic::kAll, 0, Signal::Verb::kAsk, 0}, outbox);
  }
  Sweep(now, outbox);
  for (auto& [id, batch] : batches_) {
    if (now >= batch.ask_due) AskSummary(now, batch, outbox);
    TryStart(now, batch, outbox);
    if (now >= batch.accounts_due) TryReport(now, batch, outbox);
  }
  TellReports(now, 0, outbox);
  Leave(now);
}

Instant Controller::NextDeadline() const {
  if (done_) return kNever;
  Instant next = std::min({members_.next_sweep(), ask_all_at_, checkup_.NextDeadline(),
                           over_since_ == kNever ? kNever : After(over_since_, options_.untold)});
  if (told_ != kNever) next = std::min(next, After(told_, options_.farewell));
  if (over_since_ != kNever && !over_durable_) next = kNever;  // the disk comes first
  for (const auto& [id, batch] : batches_) {
    next = std::min(next, batch.ask_due);
    if (IsEnd(batch.phase)) next = std::min(next, batch.accounts_due);
    // Once the deadline passed, it is the next ready worker that starts the batch.
    if (MayStart(batch) && Offering(batch) > 0 && (!batch.progress.hold() || batch.released)) {
      next = std::min(next, control::BarrierDeadline(batch));
    }
  }
  if (!report_waiters_.empty()) next = std::min(next, report_waiters_.front().deadline);
  return next;
}

// R16
void Controller::Sweep(Instant now, Outbox& outbox) {
  const control::Membership::Swept swept = members_.Sweep(now);
  for (const Member& member : swept.gone) {
    Count("R16");
    Notice(absl::StrCat("no contact with ", MemberName(member), " for ",
                        (now - member.heard) / Seconds(1), " s; it is listed as gone"));
    control::RecordAway(member, member.heard, batches_);
    ReviewOwed(member);
  }
  for (Member member : swept.forgotten) {
    EndWorkerWish(member);
    if (member.left) continue;
    member.left = true;
    WriteMember(kNever, member, outbox);
  }
  if (!swept.forgotten.empty()) ForgetMembers(outbox);
  if (!swept.gone.empty()) OnAway(now, outbox);
}

void Controller::Reply(PeerId to, pb::Envelope envelope, Outbox& outbox) {
  outbox.Send(to, std::move(envelope));
}

void Controller::Send(Signal signal, Outbox& outbox) {
  Count("R13");
  outbox.Send(PeerId{Channel::kSignal}, signal);
}

void Controller::ChangedForAll(Outbox& outbox) {
  view_.Changed();
  Send({Signal::Topic::kAll, 0, Signal::Verb::kAsk, 0}, outbox);
}

void Controller::WaitForBook(PeerId from, const Wire& request) {
  if (waiting_.size() >= options_.waiting_max) return Count("waiting_full");  // they ask again
  waiting_.push_back({book_.last(), from, request});
}

const pb::ClusterState& Controller::State(Instant now) {
  Count("R12");
  return view_.State(now, members_, wishes_, worker_wishes_, batches_, reports_);
}

void Controller::Notice(std::string text) {
  if (notices_.size() < kNoticesMax) notices_.push_back(std::move(text));
}

std::vector<std::string> Controller::TakeNotices() { return std::exchange(notices_, {}); }

void Controller::CheckInvariants() const {
  members_.CheckInvariants();
  FANMILL_CHECK(waiting_.size() <= options_.waiting_max);
  FANMILL_CHECK(report_waiters_.size() <= options_.report_waiters_max);
  FANMILL_CHECK(waiting_.empty() || waiting_.back().row <= book_.last());
  for (const auto& [id, batch] : batches_) {
    FANMILL_CHECK(batch.id == id && !reports_.HasEnded(id), "a batch is either live or ended");
    FANMILL_CHECK(batch.phase != pb::RUNNING || batch.started, "RUNNING means START is durable");
    FANMILL_CHECK(batch.generation == 0 || batch.phase == pb::DRAINING || IsEnd(batch.phase));
    FANMILL_CHECK(batch.phase != pb::DRAINING || batch.generation != 0);
    FANMILL_CHECK(!batch.report_asked || IsEnd(batch.phase), "only an ended batch has a report");
  }
}

}  // namespace fanmill
