#include "controller/batch/batch_starts.h"

#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "controller/status/status_replies.h"
#include "lib/core/names.h"

namespace fanmill::control {

// R90: releases a held batch.
bool BatchStarts::StartBatch(Instant now, PeerId from, const Wire& wire, pb::CommandReply& reply,
                             Outbox& out) {
  const pb::Command& command = wire.envelope->command();
  const auto found = state_.batches.find(command.batch());
  if (found == state_.batches.end()) {
    SayNotLive(state_, command.batch(), reply);
    return true;
  }
  Batch& batch = found->second;
  const std::string the_batch = absl::StrCat("batch ", batch.id);
  if (batch.kill_asked || batch.generation != 0) {
    reply.set_error(absl::StrCat(the_batch, " is being cancelled; to run it, submit it again"));
  } else if (IsEnd(batch.phase)) {
    reply.set_error(HasEndedText(batch.id, batch.phase));
  } else if (batch.started && (!batch.released || command.request() != batch.start_request)) {
    reply.set_error(absl::StrCat(the_batch, " has started already: there is nothing to do"));
  } else if (!batch.progress.hold() && !batch.released) {
    reply.set_error(absl::StrCat(the_batch,
                                 " is not held: it starts when its workers are ready; to see what "
                                 "it is waiting for: fanmill status ",
                                 batch.id));
  } else if (!batch.released) {
    if (!batch.release_asked) {
      batch.release_asked = true;
      batch.start_request = command.request();
      pb::BookRecord record;
      record.mutable_batch()->set_batch(batch.id);
      record.mutable_batch()->set_released(true);
      state_.book.Write(std::move(record), batch.id, out);
    }
    state_.WaitForBook(from, wire);
    return false;
  }
  reply.set_done(reply.error().empty());
  *reply.add_states() = StateOf(batch, now);
  return true;
}

bool BatchStarts::MayStart(const Batch& batch) const {
  return batch.phase == pb::FORMING && batch.listed && !batch.start_asked && !batch.kill_asked &&
         state_.wishes.asked() == pb::RUN;
}

Instant BatchStarts::StartDue(const Batch& batch) const {
  // Once the deadline passed, it is the next ready worker that starts the batch.
  const bool may_be_due =
      MayStart(batch) && state_.Offering(batch) > 0 && (!batch.progress.hold() || batch.released);
  return may_be_due ? BarrierDeadline(batch) : kNever;
}

// R90, and R91 up to the disk.
void BatchStarts::TryStart(Instant now, Batch& batch, Outbox& outbox) {
  if (!MayStart(batch) || !BarrierPassed(batch, state_.Offering(batch), now)) return;
  state_.Count("R90");
  Move(batch, BatchEvent::kBarrierPassed);
  batch.start_asked = true;
  state_.view.Changed();
  pb::BookRecord record = WishOf(batch);
  record.mutable_batch()->set_start_us(static_cast<uint64_t>(now.time_since_epoch().count()));
  record.mutable_batch()->set_boot(state_.options.boot);
  state_.book.Write(std::move(record), batch.id, outbox);
}

void BatchStarts::ApplyStart(Instant now, const pb::BatchWish& wish, Batch& batch, Outbox& outbox) {
  batch.released = batch.released || wish.released();
  if (!wish.started() || batch.started || IsEnd(batch.phase)) return;
  Move(batch, BatchEvent::kBarrierPassed);  // recovered: it passed before
  if (!Move(batch, BatchEvent::kStartDurable)) return;
  state_.Count("R91");
  if (state_.recovered) state_.Notice(absl::StrCat("batch ", batch.id, " starts"));
  batch.started = true;
  // After a restart of the controller it is known if the machine's clock has gone on.
  const Instant start = Instant(Micros(static_cast<int64_t>(wish.start_us())));
  const bool known = wish.boot() != 0 && wish.boot() == state_.options.boot && start <= now;
  batch.start = state_.recovered || !known ? now : start;
  batch.start_guessed = !state_.recovered && !known;
  state_.Send({Signal::Topic::kBatch, batch.id, Signal::Verb::kStart, 0}, outbox);
  state_.view.Changed();
  for (auto& [incarnation, worker] : state_.members.workers()) {
    if (worker.live()) Serve(batch, worker, kNever);
  }
}

void BatchStarts::Serve(Batch& batch, Member& worker, Instant joined) {
  worker.ran = true;
  if (batch.served.size() >= kServedMax) return state_.Count("served_full");
  const auto [entry, is_new] = batch.served.try_emplace(worker.incarnation);
  Served& served = entry->second;
  if (is_new) served.attendance = Attendance(joined);
  served.attendance.RecordReturn();
  served.slots = worker.hello.slots();
  served.number = worker.hello.number();
  served.label = MemberLabel(worker);
  served.host = worker.hello.host();
}

}  // namespace fanmill::control
