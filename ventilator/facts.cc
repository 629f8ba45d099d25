#include "ventilator/facts.h"

#include <algorithm>

#include "lib/core/count_text.h"
#include "lib/core/limits.h"
#include "ventilator/lanes/acks.h"

namespace fanmill::ventilator {
namespace {

constexpr int64_t kItemsPerRequestMax = 65536;  // ranges and finalise together: well within a frame
// Between two requests with news: doubled up to facts_soon while there is more and more of it.
constexpr Duration kNewsGapMin = Millis(1);

}  // namespace

void Facts::AskAll() {
  pages_since_ = sequence_;
  for (const auto& [id, batch] : mill_.active) {
    if (!batch->life.closed()) asking_from_[id] = 0;
  }
}

void Facts::OnState(Instant now, Outbox& outbox) {
  const pb::ClusterState& state = mill_.member.state();
  const bool same = state.sink().facts() == sink_.facts() &&
                    state.sink().results() == sink_.results() && state.sink_epoch() == sink_epoch_;
  if (state.sink().facts().empty() || same) return;
  // An earlier sink may have had more rows.
  if (sink_epoch_ != state.sink_epoch()) acked_ = mill_.sink_written = 0;
  if (sink_epoch_ != 0 && sink_epoch_ != state.sink_epoch()) {  // R110
    was_answered_ = AllAnswered();
    AskAll();
  }
  sink_ = state.sink();
  sink_epoch_ = state.sink_epoch();
  shared_from_ = sequence_ + 1;  // A sink keeps the list only in memory. R297
  is_shared_urgent_ |= stored_.HasSettled() || !mill_.closed.empty();
  heard_ = now;
  due_ = now;
  Connect(outbox);
}

void Facts::Connect(Outbox& outbox) const {
  outbox.Send(PeerId{Channel::kNet}, fanmill::Connect{Channel::kResults, sink_.results()});
  outbox.Send(PeerId{Channel::kNet}, fanmill::Connect{Channel::kFacts, sink_.facts()});
}

void Facts::OpenBatch(uint32_t batch, Outbox& outbox) const {  // R78
  if (sink_.facts().empty()) return;                           // the facts will say it
  pb::Envelope envelope = mill_.NewEnvelope();
  envelope.set_stamp(mill_.Find(batch)->stamp);
  envelope.mutable_batch_open()->set_batch(batch);
  envelope.mutable_batch_open()->set_owner(mill_.Find(batch)->spec.owner());  // R236
  outbox.Send(PeerId{Channel::kResults}, std::move(envelope));
}

// ---- asking -------------------------------------------------------------------------------------

bool Facts::Wants(const Batch& batch) const {
  return !batch.life.closed() &&
         (batch.life.started() || batch.life.cancelled() || asking_from_.contains(batch.id));
}

Duration Facts::Every() const {
  const Duration soon = std::min(soon_, mill_.options.facts_every);
  if (earlier_.IsAsking() || is_shared_urgent_) return soon;
  for (const auto& [id, batch] : mill_.active) {
    const bool ends = batch->life.cancelled() ||
                      (batch->HasAllEnds() && batch->copies.stage() == Copies::Stage::kNone);
    const bool owed = !batch->waiting.finalising().empty() || batch->copies.AwaitsSink() ||
                      (ends && !batch->life.closed());
    if (owed || asking_from_.contains(id)) return soon;
  }
  return mill_.options.facts_every;
}

void Facts::NoteNews(Instant now) {
  if (std::exchange(mill_.shared_news, false)) {
    shared_from_ = sequence_ + 1;
    is_shared_urgent_ = mill_.facts_news = true;
  }
  if (!std::exchange(mill_.facts_news, false)) return;
  soon_ = mill_.options.facts_soon;
  due_ = std::min(due_, std::max(now, asked_ + news_gap_));
}

void Facts::Tick(Instant now, Outbox& outbox) {
  if (sink_.facts().empty()) return;
  if (now < due_) return;
  if (now >= After(heard_, mill_.options.lease)) {  // libzmq may have given up for ever
    heard_ = now;
    Connect(outbox);
  }
  Request(now, outbox);
}

void Facts::Request(Instant now, Outbox& outbox) {
  pb::Envelope envelope = mill_.NewEnvelope();
  pb::FactsRequest& request = *envelope.mutable_facts_request();
  int64_t budget = kItemsPerRequestMax;
  int unstarted = 0;
  for (const auto& [id, batch] : mill_.active) {
    if (!Wants(*batch)) continue;
    if (!batch->life.started() && ++unstarted > kUnstartedAskedMax) continue;
    Fill(now, *batch, budget, *request.add_batches());
  }
  has_unasked_ = unstarted > kUnstartedAskedMax;
  earlier_.Ask(sequence_ + 1, request);
  const bool quiet = now - asked_ > mill_.options.facts_soon;
  news_gap_ = quiet ? kNewsGapMin : std::min(news_gap_ * 2, mill_.options.facts_soon);
  asked_ = now;
  due_ = kNever;
  if (request.batches_size() == 0 && !is_shared_urgent_) {
    heard_ = now;  // who is asked nothing is not silent
    return;
  }
  if (shared_from_ != 0) *request.mutable_shared() = mill_.shared.Pack();
  request.set_sequence(++sequence_);
  outbox.Send(PeerId{Channel::kFacts}, std::move(envelope));
  due_ = now + Every();
  soon_ = std::clamp(soon_ * 2, mill_.options.facts_soon, mill_.options.facts_every);
}

void Facts::Fill(Instant now, Batch& batch, int64_t& budget, pb::BatchFacts& facts) const {
  facts.set_batch(batch.id);
  facts.set_stamp(batch.stamp);
  facts.set_owner(batch.spec.owner());
  facts.set_started(batch.life.started());
  // The sink stores nothing of a batch that waits for its start.
  facts.set_sealed(batch.life.sealed() && (batch.life.started() || batch.life.cancelled()));
  if (facts.sealed() || batch.life.cancelled()) facts.set_tasks(batch.accepted());  // R77
  facts.set_cancelled(batch.life.cancelled());
  facts.set_halted(batch.life.cancelled() && batch.life.halted());  // R68
  // A halt on success turns a failed batch into a success, so the controller needs it first. R156
  const bool awaits_halt = batch.spec.halt().on_ok() && !batch.halt.is_settled;
  facts.set_keep_open(batch.copies.OnRequest(sequence_ + 1) || awaits_halt);  // R148
  RangeSet ask;
  if (const auto page = asking_from_.find(batch.id); page != asking_from_.end()) {  // R75
    if (page->second < batch.accepted()) ask.Add(page->second, batch.accepted());
  } else if (batch.life.live()) {
    // Each cancelled task needs a row in the ledger. R65, R154
    const auto explain = [&](pb::AttemptFailure& end) {
      if (batch.valueless.Contains(end.task())) {  // R203
        end.set_status(pb::LOST);
        end.set_cause("the sink has lost its result, and its input value is already deleted");
      } else if (batch.gate != nullptr && !batch.gate->IsUnblocked(end.task())) {  // R170
        end.set_cause(earlier_.Of(batch).Reason(batch.gate->partners().NumberOf(end.task())));
      }
    };
    if (!mill_.IsSinkFull()) {
      batch.waiting.FinaliseCancelled(kFinalisePerRequestMax, batch.withdrawing, explain);
    }
    const bool may_finalise = mill_.member.answered() >= batch.awaited_heartbeat;
    for (const auto& [task, failure] : batch.waiting.finalising()) {
      if (!may_finalise || facts.finalise_size() == kFinalisePerRequestMax || --budget < 0) break;
      *facts.add_finalise() = failure;
      ask.Add(task);
    }
    for (const auto& [begin, end] : batch.waiting.again().ranges()) {
      if (--budget < 0) break;
      ask.Add(begin, end);
    }
    if (budget > 0) AddOverdue(now, mill_, lanes_, batch.id, ask);
    ask.Remove(batch.accepted(), UINT64_MAX);  // what a worker alone knows of. R113
    // A full sink takes no result of a further copy, and would delete the stored failure. R189
    const bool is_full = mill_.sink_room == 0 || mill_.yielding.Contains(batch.id);
    if (is_full && may_finalise && facts.finalise().empty()) {
      if (const auto* failure = batch.troubles.FindSpent(ask)) *facts.add_finalise() = *failure;
    }
    facts.set_delays_finalise(facts.finalise().empty() && !batch.waiting.finalising().empty());
  }
  if (ask.empty()) return;
  *facts.mutable_ask() = ask.Pack(static_cast<size_t>(std::max<int64_t>(budget, 1024)));
}

Instant Facts::NextDeadline() const {
  if (sink_.facts().empty()) return kNever;
  return due_;
}

// ---- being answered -----------------------------------------------------------------------------

std::vector<pb::BatchClosed> Facts::OnReply(Instant now, const pb::FactsReply& reply,
                                            Outbox& outbox) {
  heard_ = mill_.sink_heard = now;
  if (shared_from_ != 0 && reply.sequence() >= shared_from_) {
    shared_from_ = 0;
    is_shared_urgent_ = false;
  }
  mill_.SetSinkRoom(reply.room_bytes());
  mill_.sink_full = reply.full();
  mill_.sink_durable = reply.ledger_sequence();
  mill_.yielding.Clear();
  for (const uint32_t id : reply.yielding()) mill_.yielding.Add(id);
  for (const auto& [id, batch] : mill_.active) {
    const bool lacks = std::ranges::count(reply.lack_room(), id) > 0;
    if (std::exchange(batch->lacks_sink_room, lacks) != lacks) mill_.feed_all = true;
  }
  std::vector<pb::BatchClosed> closed;
  // One that an ack has overtaken does not tell what is lost, and is asked for again.
  const bool has_pages = reply.sequence() > pages_since_ && reply.ledger_sequence() >= acked_;
  for (const pb::KnownFacts& known : reply.batches()) {
    Batch* batch = mill_.Find(known.batch());
    if (batch == nullptr || batch->life.closed()) continue;
    if (batch->fresh.awaits_below() != 0) mill_.feed_all = true;
    batch->fresh.AwaitBelow(known.awaits_below());
    const auto page = has_pages ? asking_from_.find(known.batch()) : asking_from_.end();
    Learn(now, *batch, known, page == asking_from_.end() ? UINT64_MAX : page->second);
    if (batch->copies.AwaitsSink()) {
      batch->copies.OnReply(reply.sequence());
      mill_.feed_all = true;
    }
    if (page != asking_from_.end()) {
      if (known.answered_through() > page->second || has_unasked_) due_ = now;  // the next page
      page->second = std::max(page->second, known.answered_through());
      if (page->second >= batch->accepted() || known.has_closed() || batch->life.cancelled()) {
        mill_.Count("R75");
        asking_from_.erase(page);
        mill_.feed_all = true;
        if (batch->waiting.AwaitsEnds()) mill_.facts_news = true;
      }
    }
    if (known.has_closed()) closed.push_back(known.closed());
  }
  if (earlier_.OnReply(reply)) due_ = now;
  return closed;
}

// `all_from`: it says all that is known of the tasks from there on.
void Facts::Learn(Instant now, Batch& batch, const pb::KnownFacts& known, uint64_t all_from) {
  RangeSet ok;
  RangeSet failed;
  if (!RangeSet::Unpack(known.ok(), batch.accepted(), &ok) ||
      !RangeSet::Unpack(known.failed(), batch.accepted(), &failed)) {
    return mill_.Count("bad_ranges");
  }
  const size_t finalising = batch.waiting.finalising().size();
  for (const auto& [begin, end] : ok.ranges()) batch.EndOk(begin, end);
  for (const auto& [begin, end] : failed.ranges()) {
    for (uint64_t task = begin; task < end; ++task) {
      if (batch.waiting.finalising().contains(task)) mill_.Count("R72");
      batch.EndFailed(task);
    }
  }
  const size_t left = batch.waiting.finalising().size();
  if (left < finalising) mill_.feed_all = true;  // They may have held the batch back.
  if (left < finalising && batch.waiting.AwaitsEnds()) mill_.facts_news = true;  // R72
  if (all_from < known.answered_through() && !known.has_closed()) {
    RangeSet endless;
    endless.Add(all_from, known.answered_through());
    for (const auto& [begin, end] : ok.ranges()) endless.Remove(begin, end);
    for (const auto& [begin, end] : failed.ranges()) endless.Remove(begin, end);
    DoAgain(batch, endless);
  }
  const std::vector<pb::AttemptFailure> attempts(known.attempts().begin(), known.attempts().end());
  if (ok.empty() && failed.empty() && attempts.empty()) return;
  Sweep(now, mill_, lanes_, batch, attempts);
}

// R110
void Facts::DoAgain(Batch& batch, const RangeSet& tasks) {
  const uint64_t lost = batch.TakeBack(tasks);
  batch.GiveUpDropped(tasks);
  if (lost == 0) return;
  mill_.Count("R110", lost);
  mill_.lacks_bytes = true;
  if (batch.waiting.AwaitsEnds()) mill_.facts_news = true;  // R151
  mill_.notices.push_back("the sink has lost the results of " + CountText(lost, "task") +
                          " of batch " + std::to_string(batch.id) + "; running them again" +
                          (batch.blocks.drops() ? " if their input values are still stored" : ""));
}

}  // namespace fanmill::ventilator
