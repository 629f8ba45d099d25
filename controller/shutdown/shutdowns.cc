#include "controller/shutdown/shutdowns.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "controller/batch/confirmation.h"
#include "controller/batch/owners.h"
#include "controller/status/status_replies.h"
#include "lib/core/count_text.h"
#include "lib/core/names.h"

namespace fanmill::control {
namespace {

const char* HowSoon(pb::Wish wish) { return wish == pb::KILL ? " (--now)" : ""; }

// More tasks than run now, which their workers still finish.
bool HasWaitingTasks(const pb::BatchProgress& batch, uint64_t running) {
  return batch.tasks() > batch.ok() + batch.failed() + batch.cancelled_tasks() + running;
}

// Lists the batches whose waiting tasks no other worker can run.
void ShowStranded(const ControllerState& state, Instant now, pb::CommandReply& reply) {
  if (state.members.ventilator() == nullptr || !state.members.ventilator()->live()) return;
  uint64_t running = 0;
  for (const auto& [incarnation, worker] : state.members.workers()) running += worker.running;
  BatchPage page(state, now, reply);
  state.ForEachBatch(0, [&](const Batch& batch) {
    const bool is_stranded = !IsEnd(batch.phase) && batch.generation == 0 &&
                             state.Suiting(batch).workers == 0 &&
                             HasWaitingTasks(batch.progress, running);
    return !is_stranded || page.Add(batch) != nullptr;
  });
}

}  // namespace

bool Shutdowns::ShutDown(Instant now, PeerId from, const Wire& wire, pb::CommandReply& reply,
                         Outbox& out) {
  const pb::Wish wish =
      wire.envelope->command().verb() == pb::Command::SHUTDOWN_NOW ? pb::KILL : pb::DRAIN;
  if (wish > state_.wishes.wish() && !state_.wishes.over()) {
    if (wish > state_.wishes.asked()) {
      state_.wishes.Ask(wish);
      state_.Notice(absl::StrCat(SenderText(wire), " shuts the cluster down", HowSoon(wish)));
      pb::BookRecord record;
      record.mutable_whole()->set_wish(wish);
      record.mutable_whole()->set_generation(state_.wishes.NewGeneration());
      state_.book.Write(std::move(record), 0, out);
    }
    state_.WaitForBook(from, wire);
    return false;
  }
  for (const Member* member : state_.members.Everybody()) {
    if (member->asked) *reply.add_members() = ToMember(*member, now);
  }
  // Workers keep their results until a sink takes them, and leave when it has.
  const bool waits_for_a_role = state_.wishes.wish() == pb::DRAIN && state_.wishes.stage() == 1 &&
                                !state_.members.SilentRoles().empty();
  BatchPage page(state_, now, reply);
  state_.ForEachBatch(0, [&](const Batch& batch) {
    if (IsEnd(batch.phase)) return true;
    pb::BatchProgress* const shown = page.Add(batch);
    if (shown != nullptr && !waits_for_a_role) {
      shown->clear_waiting();
      shown->clear_wait_kind();  // R152
    }
    const std::string stall = state_.members.StallText(batch.id);  // R224
    if (shown != nullptr && !waits_for_a_role && state_.wishes.wish() == pb::DRAIN &&
        !stall.empty()) {
      shown->set_waiting(stall + "; --now discards the products that wait for it");
      shown->set_wait_kind(pb::WAIT_REMOTE);
    }
    return shown != nullptr;
  });
  reply.set_done(state_.wishes.over());
  if (reply.done() && told_ == kNever) told_ = now;
  return true;
}

void Shutdowns::ApplyClusterWish(Instant now, const pb::ClusterWish& wish, Outbox& outbox) {
  if (wish.wish() == pb::RUN) {
    over_durable_ = true;  // the next start of this cluster begins afresh
    return;
  }
  if (!state_.wishes.Apply(wish)) return;
  SignalWish(outbox);
  state_.view.Changed();
  state_.Count(wish.wish() == pb::KILL ? "R101" : "R100");
  for (auto& [incarnation, worker] : state_.members.workers()) {
    const bool lacks = worker.ran && ConfirmationOf(worker, nullptr) == Confirmation::kLacking;
    worker.asked = worker.asked || !worker.left || lacks;
  }
  // Who is silent may be alive: nobody waits for it, but without its word it is named.
  for (const Member* role : {state_.members.ventilator(), state_.members.sink()}) {
    if (role != nullptr && !role->left) {
      state_.members.Find(role->role, role->incarnation)->asked = true;
    }
  }
  if (state_.recovered) AdvanceShutdown(now, outbox);
}

void Shutdowns::AdvanceShutdown(Instant now, Outbox& outbox) {
  if (!state_.wishes.Advance(state_.members)) return;
  state_.Count("R102");
  state_.ChangedForAll(outbox);
  for (const auto& [worker, sequence] : std::exchange(farewells_, {})) {
    pb::Envelope envelope = state_.NewReply();
    envelope.mutable_heartbeat_reply()->set_sequence(sequence);
    outbox.Send(worker, std::move(envelope));
  }
  if (!state_.wishes.over() || over_since_ != kNever) return;
  over_since_ = now;
  repeat_at_ = now + state_.options.farewell * 3 / 4;
  pb::BookRecord record;
  record.mutable_whole()->set_wish(pb::RUN);
  record.mutable_whole()->set_generation(state_.wishes.last_generation());
  state_.book.Write(std::move(record), 0, outbox);
}

// Of many killed workers on one machine, those that are through would take the cores from those
// that still stop what they run: a process that ends has much to clear away. So all go together.
// One that waits for long goes by itself. R101
bool Shutdowns::WaitsForTheOthers(PeerId from, const Member& member, uint64_t sequence) {
  const bool waits = member.left && member.role == pb::WORKER && state_.wishes.wish() == pb::KILL &&
                     state_.wishes.stage() == 1;
  if (waits) farewells_.insert_or_assign(from, sequence);
  return waits;
}

void Shutdowns::SignalWish(Outbox& outbox) {
  const auto verb = state_.wishes.wish() == pb::KILL ? Signal::Verb::kKill : Signal::Verb::kDrain;
  state_.Send({Signal::Topic::kAll, 0, verb, state_.wishes.generation()}, outbox);
}

// R102. A client whose subscription was under way has missed the signal, and sends no heartbeats.
void Shutdowns::Tick(Instant now, Outbox& outbox) {
  if (now < repeat_at_) return;
  repeat_at_ = kNever;
  SignalWish(outbox);
}

bool Shutdowns::Leave(Instant now) {
  if (over_since_ == kNever || !over_durable_) return false;
  const bool told = told_ != kNever && now >= After(told_, state_.options.farewell);
  if (!told && now < After(over_since_, state_.options.untold)) return false;
  for (const Member* member : state_.members.Everybody()) {
    if (member->asked && ConfirmationOf(*member, nullptr) != Confirmation::kGiven) {
      state_.Notice(MemberName(*member) + " did not confirm that all its processes have ended");
    }
  }
  return true;
}

Instant Shutdowns::NextDeadline() const {
  const Instant untold = over_since_ == kNever ? kNever : After(over_since_, state_.options.untold);
  return std::min({untold, repeat_at_, After(told_, state_.options.farewell)});
}

bool Shutdowns::DrainWorkers(Instant now, PeerId from, const Wire& wire, pb::CommandReply& reply,
                             Outbox& outbox) {
  std::map<uint32_t, pb::WorkerWish> wanted;
  for (const pb::WorkerWish& wish : wire.envelope->command().workers()) {
    wanted[wish.number()] = wish;
  }
  bool is_written = true;
  bool have_left = true;
  std::string first_drained;
  uint64_t drained = 0;
  for (const auto& [incarnation, worker] : state_.members.workers()) {
    const auto named = wanted.find(worker.hello.number());
    if (named == wanted.end()) continue;
    if (named->second.incarnation() != 0 && named->second.incarnation() != incarnation) continue;
    const pb::Wish wish = named->second.wish();
    if (!worker.left) {
      if (wish > state_.worker_wishes.Asked(incarnation)) {
        WriteWorkerWish(worker, wish, outbox);
        if (drained++ == 0) first_drained = MemberName(worker) + HowSoon(wish);
      }
      is_written = is_written && wish <= state_.worker_wishes.Of(incarnation);
    }
    have_left = have_left && !worker.live();
    *reply.add_members() = ToMember(worker, now);
  }
  if (drained > 0) {  // R232
    state_.Notice(
        absl::StrCat(SenderText(wire), " drains ", first_drained,
                     drained > 1 ? " and " + CountText(drained - 1, "other worker") : ""));
  }
  if (!is_written) {
    state_.WaitForBook(from, wire);
    return false;
  }
  ShowStranded(state_, now, reply);
  reply.set_done(have_left);
  return true;
}

void Shutdowns::WriteWorkerWish(const Member& worker, pb::Wish wish, Outbox& outbox) {
  pb::BookRecord record;
  record.mutable_worker()->set_number(worker.hello.number());
  record.mutable_worker()->set_wish(wish);
  record.mutable_worker()->set_generation(state_.wishes.NewGeneration());
  state_.worker_wishes.Ask(worker.incarnation, record.worker());
  state_.book.Write(std::move(record), 0, outbox);
  compaction_.NoteRow(pb::WORKER, worker.incarnation, state_.book.last());
}

void Shutdowns::ApplyWorkerWish(const pb::WorkerWish& wish, Outbox& outbox) {
  Member* worker = state_.members.Find(pb::WORKER, state_.worker_wishes.Apply(wish));
  if (worker == nullptr) return;
  state_.Count("R131");
  state_.members.Drain(*worker);
  state_.view.Changed();
  state_.Send(
      {Signal::Topic::kWorker, worker->hello.number(),
       wish.wish() == pb::KILL ? Signal::Verb::kKill : Signal::Verb::kDrain, wish.generation()},
      outbox);
}

}  // namespace fanmill::control
