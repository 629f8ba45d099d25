#include "controller/controller.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "controller/batch/owners.h"
#include "controller/batch/submitter_waits.h"
#include "controller/status/job_list.h"
#include "controller/status/status_replies.h"
#include "lib/core/check.h"
#include "lib/core/limits.h"
#include "lib/core/names.h"

namespace fanmill {
namespace {

// R131. Later versions may wish for more.
bool DrainsWorkers(const pb::Command& command) {
  return !command.workers().empty() &&
         std::ranges::none_of(command.workers(),
                              [](const pb::WorkerWish& each) { return each.wish() == pb::RUN; });
}

}  // namespace

Controller::Controller(ControllerOptions options) : state_(std::move(options)) {
  FANMILL_CHECK(state_.options.cluster != 0, "a cluster needs an id");
}

// The book speaks first, then those who say Hello.
void Controller::Start(Instant, Outbox&) {}

void Controller::Handle(Instant now, PeerId from, const Message& message, Outbox& outbox) {
  now = BeginStep(now);
  std::visit(Overloaded{
                 [&](const Wire& wire) { OnWire(now, from, wire, outbox); },
                 [&](const JournalRecovered& page) { recovery_.OnRecovered(now, page, outbox); },
                 [&](const JournalDurable& durable) { OnDurable(now, durable.through, outbox); },
                 [&](const BadFrame& bad) { OnBadFrame(from, bad, outbox); },
                 [&](const StopAsked&) { OnStopAsked(); },
                 [&](const Undeliverable&) { state_.Count("undeliverable"); },
                 [&](const auto&) { state_.Count("unexpected"); },
             },
             message);
  done_ = done_ || shutdowns_.Leave(now);
}

void Controller::OnWire(Instant now, PeerId from, const Wire& wire, Outbox& outbox) {
  const pb::Envelope& envelope = *wire.envelope;
  if (!state_.recovered) return state_.Count("before_recovery");
  if (envelope.cluster() != 0 && envelope.cluster() != state_.options.cluster) return OnStranger();
  if (state_.book.full()) return state_.Count("book_full");
  switch (envelope.body_case()) {
    case pb::Envelope::kHello:
      return admission_.OnHello(now, from, wire, outbox);
    case pb::Envelope::kHeartbeat:
      return admission_.OnHeartbeat(now, from, wire, outbox);
    case pb::Envelope::kCommand:
      return OnCommand(now, from, wire, outbox);
    case pb::Envelope::kSummaryReply:
      return sink_.OnSummary(now, envelope.summary_reply().summary(), outbox);
    default:
      return state_.Count("unexpected");
  }
}

// R3. A cluster's members go on asking for it, and cannot know why nobody answers.
void Controller::OnStranger() {
  state_.Count("R3");
  if (std::exchange(heard_strangers_, true)) return;
  state_.Notice(
      "ignoring processes that belong to another cluster. To continue that cluster, restart this "
      "controller with its previous --state; otherwise restart those processes");
}

// R1, R2
void Controller::OnBadFrame(PeerId from, const BadFrame& bad, Outbox& outbox) {
  state_.Count("bad_frame");
  if (from.channel != Channel::kControl || !bad.protocol.has_value()) return state_.Count("R1");
  state_.Count("R2");
  const char* const remedy = *bad.protocol == 0 ? "set Envelope.protocol in every message"
                                                : "use the same version of Fanmill for both";
  admission_.Refuse(from,
                    absl::StrCat("the controller uses protocol ", kProtocolVersion,
                                 ", and this process uses ", *bad.protocol, "; ", remedy),
                    outbox);
}

void Controller::OnStopAsked() {
  state_.Notice(
      "the controller is stopping. Running tasks continue, but until it is restarted with the same "
      "--state, no batch starts, and commands such as cancel and shutdown get no reply");
  done_ = true;
}

void Controller::OnCommand(Instant now, PeerId from, const Wire& wire, Outbox& outbox) {
  const pb::Command& command = wire.envelope->command();
  if (MayComeYet(command.batch())) return state_.Count("before_ventilator");  // the client retries
  const uint64_t stamp = state_.StampOf(command.batch());
  if (const uint64_t asked = wire.envelope->stamp(); StampsDiffer(asked, stamp)) {
    state_.Count("R215");
    return outbox.Send(from, LostBatchReply(state_.identity(), command.batch(), asked));
  }
  const std::optional<std::string> refusal = control::WhyForbidden(state_, wire);
  if (!refusal.has_value()) return state_.Count("before_ventilator");
  pb::CommandReply reply;
  if (!refusal->empty()) {
    state_.Count("R232");
    reply.set_error(*refusal);
  } else if (!RunCommand(now, from, wire, reply, outbox)) {
    return;
  }
  control::WithholdReportedTexts(state_, wire, reply);
  reply.set_request(command.request());
  reply.set_wish(state_.wishes.wish());
  reply.set_revision(state_.members.revision());
  pb::Envelope envelope = state_.NewReply();
  envelope.set_stamp(stamp);
  *envelope.mutable_command_reply() = std::move(reply);
  outbox.Send(from, std::move(envelope));
}

// Returns false if the reply has to wait.
bool Controller::RunCommand(Instant now, PeerId from, const Wire& wire, pb::CommandReply& reply,
                            Outbox& outbox) {
  const pb::Command& command = wire.envelope->command();
  if (command.verb() != pb::Command::STATUS) state_.queue.Wake(state_.batches, command.batch());
  bool answered = true;
  switch (command.verb()) {
    case pb::Command::STATUS:
      reply = command.has_jobs() ? control::ListJobs(state_, now, command)
                                 : control::Status(state_, now, command);
      if (command.doctor() != 0) {
        state_.checkup.OnDoctor(now, command, state_.members, reply);
      }
      break;
    case pb::Command::START:
      answered = starts_.StartBatch(now, from, wire, reply, outbox);
      break;
    case pb::Command::CANCEL:
      answered = ends_.CancelBatch(now, from, wire, reply, outbox);
      break;
    case pb::Command::SHUTDOWN:
    case pb::Command::SHUTDOWN_NOW:
      answered = shutdowns_.ShutDown(now, from, wire, reply, outbox);
      break;
    case pb::Command::REPORT:
      control::TakeSubmitterWaits(state_, command, outbox);
      answered = sink_.Report(now, from, command, reply, outbox);
      control::AddSubmitterWaits(state_, reply);
      break;
    case pb::Command::ENDPOINTS:
      *reply.mutable_state() = state_.ClusterState(now);
      reply.set_done(state_.members.ventilator() != nullptr && state_.members.sink() != nullptr);
      break;
    case pb::Command::NONE:
      if (DrainsWorkers(command)) {
        answered = shutdowns_.DrainWorkers(now, from, wire, reply, outbox);
        break;
      }
      [[fallthrough]];
    default:
      reply.set_error(
          "the controller does not support this command; use the same version of Fanmill for the "
          "controller and this command");
  }
  return answered;
}

// Batches that have not started do not stand in the book: after a restart the ventilator tells of
// them, and is given a lease for it.
bool Controller::MayComeYet(uint32_t batch) const {
  const control::Member* ventilator = state_.members.ventilator();
  const bool may_exist = !state_.view.knows_all_batches() || state_.unknown.Contains(batch);
  return batch != 0 && may_exist && ventilator != nullptr && ventilator->live() &&
         state_.Find(batch) == nullptr && !state_.reports.HasEnded(batch);
}

void Controller::OnDurable(Instant now, uint64_t through, Outbox& outbox) {
  if (through > state_.book.last()) return state_.Count("unexpected");
  for (const pb::BookRecord& record : state_.book.Durable(through)) {
    switch (record.fact_case()) {
      case pb::BookRecord::kBatch:
        updates_.ApplyWish(now, record.batch(), outbox);
        break;
      case pb::BookRecord::kWhole:
        shutdowns_.ApplyClusterWish(now, record.whole(), outbox);
        break;
      case pb::BookRecord::kWorker:
        shutdowns_.ApplyWorkerWish(record.worker(), outbox);
        break;
      case pb::BookRecord::kPinned:
        state_.members.Pin(record.pinned().role(), record.pinned().directory());
        break;
      case pb::BookRecord::kReport:
        ends_.ApplyReport(now, record, outbox);
        break;
      default:
        break;  // members and receipts were believed when they were heard
    }
  }
  updates_.OnDurable(now, outbox);
  while (!state_.waiting.empty() && state_.waiting.front().row <= state_.book.durable()) {
    const auto waiting = std::move(state_.waiting.front());
    state_.waiting.pop_front();
    OnWire(now, waiting.from, waiting.request, outbox);
  }
}

// Returns the time by the BookClock. R91
Instant Controller::BeginStep(Instant loop_time) {
  NoticePause(loop_time);
  if (const Duration sleep = state_.clock.TakeSleep(); sleep > Duration{0}) {
    state_.members.Excuse(sleep);
    state_.view.Changed();  // The sink corrects its times by the new ages.
  }
  const Instant now = state_.clock.FromLoop(loop_time);
  state_.waits.Advance(now);
  return now;
}

// After a pause of our own everybody looks silent, though they spoke to us meanwhile.
void Controller::NoticePause(Instant now) {
  const Instant heard = std::exchange(last_step_, now);
  const Instant due = std::max(heard, NextDeadline());
  if (due == kNever || now <= After(due, state_.options.pause)) return;
  state_.Count("paused");
  state_.members.Excuse(now - heard);
}

void Controller::Tick(Instant now, Outbox& outbox) {
  now = BeginStep(now);
  const bool has_restarted = recovery_.Tick(now);  // R13
  if (state_.checkup.Tick(now) || has_restarted) {
    state_.Send({Signal::Topic::kAll, 0, Signal::Verb::kAsk, 0}, outbox);
  }
  admission_.Sweep(now, outbox);
  updates_.Tick(now, outbox);
  sink_.TellReports(now, 0, outbox);
  shutdowns_.Tick(now, outbox);
  done_ = done_ || shutdowns_.Leave(now);
}

Instant Controller::NextDeadline() const {
  if (done_) return kNever;
  const Instant of_batches = std::min(updates_.NextDeadline(), sink_.NextDeadline());
  if (shutdowns_.WaitsForDisk()) return state_.clock.ToLoop(of_batches);  // the disk comes first
  return state_.clock.ToLoop(
      std::min({of_batches, state_.members.next_sweep(), recovery_.NextDeadline(),
                state_.checkup.NextDeadline(), shutdowns_.NextDeadline()}));
}

bool Controller::HasRunningBatch() const {
  return state_.recovered && std::ranges::any_of(state_.batches, [](const auto& entry) {
           return entry.second.started && !entry.second.closed;
         });
}

void Controller::CheckInvariants() const {
  state_.members.CheckInvariants();
  sink_.CheckInvariants();
  FANMILL_CHECK(state_.waiting.size() <= state_.options.waiting_max);
  FANMILL_CHECK(state_.waiting.empty() || state_.waiting.back().row <= state_.book.last());
  for (const auto& [id, batch] : state_.queue.batches()) {
    FANMILL_CHECK(batch.phase == pb::FORMING && !batch.kill_asked && !state_.batches.contains(id));
  }
  for (const auto& [id, batch] : state_.batches) {
    FANMILL_CHECK(batch.id == id && !state_.reports.HasEnded(id),
                  "a batch is either live or ended");
    FANMILL_CHECK(batch.phase != pb::RUNNING || batch.started, "RUNNING means START is durable");
    FANMILL_CHECK(batch.generation == 0 || batch.phase == pb::DRAINING || IsEnd(batch.phase));
    FANMILL_CHECK(batch.phase != pb::DRAINING || batch.generation != 0);
    FANMILL_CHECK(!batch.report_asked || IsEnd(batch.phase), "only an ended batch has a report");
  }
}

}  // namespace fanmill
