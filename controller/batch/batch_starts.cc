#include "controller/batch/batch_starts.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "controller/batch/batch_order.h"
#include "controller/status/status_replies.h"
#include "lib/core/names.h"

namespace fanmill::control {
namespace {

// Counts the started batches of each owner, and for each line those that have tasks waiting.
class StartedBatches {
 public:
  void Add(const Batch& batch) {
    const pb::BatchProgress& progress = batch.progress;
    ++of_owner_[progress.owner()];
    Waiting& waiting = of_line_[LineOf(batch)];
    const uint64_t tasks = progress.started() && !progress.paused()
                               ? progress.startable()
                               : std::max<uint64_t>(progress.tasks(), 1);
    // Its tasks may be too long for the workers, unlike those of the next batch.
    if (tasks == 0 || progress.wait_kind() == pb::WAIT_NO_WORKER) return;
    ++waiting.batches;
    waiting.tasks += tasks;
  }
  // The first batch of a line may exceed the owner's limit, or one line could shut out the others.
  bool HasOwnerRoom(const Line& line, const ControllerOptions& options) {
    const auto waiting = of_line_.find(line);
    return of_owner_[line.owner] <
           options.started_per_owner_max * (waiting == of_line_.end() ? 2 : 1);
  }
  bool HasLineRoom(const Line& line, uint64_t places, const ControllerOptions& options) const {
    const auto waiting = of_line_.find(line);
    return waiting == of_line_.end() || waiting->second.batches < options.line_width ||
           (waiting->second.tasks < places && !line.is_paused);
  }

 private:
  struct Waiting {
    size_t batches = 0;
    uint64_t tasks = 0;
  };

  std::map<std::string, size_t> of_owner_;
  std::map<Line, Waiting> of_line_;
};

}  // namespace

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
      record.mutable_batch()->set_stamp(batch.progress.stamp());
      record.mutable_batch()->set_owner(batch.progress.owner());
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

void BatchStarts::StartBatches(Instant now, Outbox& outbox) {
  for (auto next = state_.batches.begin(); next != state_.batches.end();) {
    Enqueue(now, (next++)->second, outbox);
  }
  due_ = kNever;
  const bool may_start = state_.wishes.asked() == pb::RUN && !state_.members.ready().empty();
  if (may_start && !state_.queue.lines().empty()) StartFromLines(now, outbox);
}

void BatchStarts::Enqueue(Instant now, Batch& batch, Outbox& outbox) {
  if (batch.phase != pb::FORMING || !batch.listed || batch.kill_asked) return;
  const pb::BatchProgress& progress = batch.progress;
  const OrderVerdict order = JudgeOrder(state_, batch);
  if (order.IsMet()) batch.order_met = std::min(batch.order_met, now);
  // A ventilator that was told to start was told so by a durable book, if an earlier one.
  if (progress.started() || (order.IsMet() && progress.sealed() && progress.tasks() == 0)) {
    if (state_.wishes.asked() == pb::RUN) Start(now, batch, outbox);
    return;
  }
  const bool expects_news = (batch.release_asked && !batch.released) || batch.ask_due != kNever ||
                            batch.closed || progress.closed() || order.is_unsure;
  if (!expects_news && order.failure.empty()) {
    state_.queue.Park(state_.batches, batch.id, order.awaited);
  }
}

// R173. The batches of a line would share the same slots, so a few of them fill these as well.
void BatchStarts::StartFromLines(Instant now, Outbox& outbox) {
  StartedBatches started;
  for (const auto& [id, batch] : state_.batches) {
    if (batch.phase == pb::READY || (batch.phase == pb::RUNNING && !batch.closed)) {
      started.Add(batch);
    }
  }
  std::vector<uint32_t> chosen;
  for (const auto& [line, ids] : state_.queue.lines()) {
    if (!started.HasOwnerRoom(line, state_.options)) {
      state_.Count("R173");
      continue;
    }
    const ReadyWorkers::Suiting& suiting = state_.members.ready().For(line.needs);
    if (suiting.workers == 0) continue;
    for (const uint32_t id : ids) {
      const Batch& batch = state_.queue.batches().at(id);
      if (!BarrierPassed(batch, suiting.workers, now)) {
        due_ = std::min(due_, BarrierDeadline(batch));
        break;
      }
      // Any batch of a group may have the highest rank. R208
      const bool has_room =
          batch.progress.group() != 0 || started.HasLineRoom(line, suiting.places, state_.options);
      if (!started.HasOwnerRoom(line, state_.options) || !has_room) {
        state_.Count("R173");
        break;
      }
      started.Add(batch);
      chosen.push_back(id);
    }
  }
  std::ranges::sort(chosen);
  for (const uint32_t id : chosen) {
    state_.queue.Wake(state_.batches, id);
    Start(now, state_.batches.at(id), outbox);
  }
}

// R90, and R91 up to the disk.
void BatchStarts::Start(Instant now, Batch& batch, Outbox& outbox) {
  state_.Count("R90");
  Move(batch, BatchEvent::kBarrierPassed);
  batch.start_asked = true;
  batch.earlier_end = EarlierEndOf(state_, batch);
  state_.view.Changed();
  pb::BookRecord record = WishOf(batch);
  pb::BatchWish& wish = *record.mutable_batch();
  wish.set_start_us(static_cast<uint64_t>(state_.clock.ToLoop(now).time_since_epoch().count()));
  wish.set_boot(state_.options.clock.boot);
  *wish.mutable_start() = state_.clock.MomentOf(now);
  wish.set_queued_us(AgeUs(batch, now));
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
  batch.earlier_end = wish.earlier_end();
  batch.start = now;
  batch.start_guessed = !state_.recovered;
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
