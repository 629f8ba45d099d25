#include "ventilator/intake/intake.h"

#include <algorithm>
#include <utility>

#include "lib/core/check.h"
#include "lib/core/count_text.h"
#include "lib/core/gang.h"
#include "lib/core/handlers.h"
#include "lib/core/limits.h"
#include "lib/core/secrets.h"
#include "ventilator/intake/room.h"

namespace fanmill::ventilator {
namespace {

constexpr uint32_t kSkippedNumbersMax = 1'000'000;  // for OpenBatch.known_through
constexpr uint64_t kFrontierStepMin = 1024;
constexpr uint64_t kFrontierStepMax = 262144;

// The part of the append that is not known yet. REQUIRES: known < first + count.
pb::AppendTasks CutOverlap(const pb::AppendTasks& append, uint64_t known) {
  pb::AppendTasks rest = append;
  const auto cut = static_cast<int>(known - append.first());
  rest.set_first(known);
  rest.set_count(append.count() - static_cast<uint64_t>(cut));
  if (cut == 0) return rest;
  if (append.payload_size_size() > 0) {
    size_t bytes = 0;
    for (int i = 0; i < cut; ++i) bytes += append.payload_size(i);
    rest.mutable_payload_size()->ExtractSubrange(0, cut, nullptr);
    rest.mutable_payloads()->erase(0, bytes);
  }
  if (append.cost_us_size() > 0) rest.mutable_cost_us()->ExtractSubrange(0, cut, nullptr);
  if (append.attachment_size() > 0) rest.mutable_attachment()->DeleteSubrange(0, cut);
  return rest;
}

// Null: whoever adds to a batch has opened it, so it was there.
std::string WhyNotLive(uint32_t number, const Batch* batch) {
  return "batch " + std::to_string(number) +
         (batch == nullptr
              ? " is no longer known to the ventilator: it has ended, or the ventilator's state "
                "directory was lost"
              : " has ended or was cancelled");
}

std::string TooLong(const std::string& what, uint64_t bytes, uint64_t most) {
  return what + " has " + std::to_string(bytes) + " bytes (maximum " + std::to_string(most) + "); ";
}

std::string RefusalOf(const pb::Spec& spec, size_t bytes_max) {
  if (spec.handler().empty()) return "it needs a handler, such as exec or sleep";
  if (spec.handler().size() > kNameBytesMax) {
    return TooLong("the name of its handler", spec.handler().size(), kNameBytesMax) +
           "use a handler that a worker offers, such as exec or sleep";
  }
  if (spec.name().size() > kNameBytesMax) {
    return TooLong("its name", spec.name().size(), kNameBytesMax) + "use a shorter one";
  }
  if (spec.ByteSizeLong() > bytes_max) {
    return TooLong("its command with the environment", spec.ByteSizeLong(), bytes_max) +
           "put long content into a file that every worker can read";
  }
  if (spec.retries() > kRetriesMax) {
    return "a task can be retried at most " + std::to_string(kRetriesMax) + " times, not " +
           std::to_string(spec.retries());
  }
  if (spec.no_rerun() && spec.retries() > 0) {
    return "a task that may not run again cannot be retried; drop --no-rerun or --retries";
  }
  if (spec.no_rerun() && spec.needs().memory_max_bytes() > spec.needs().memory_bytes()) {
    return "a task that may not run again cannot get more memory; drop --no-rerun, or give "
           "--memory one size";
  }
  return spec.has_gang() ? WhyNoGang(spec) : "";
}

// Returns a retry in the family of the new batch that its submitter has missed, or 0. R190
uint32_t MissedRetry(const Mill& mill, const pb::OpenBatch& open) {
  const std::set<uint32_t> known(open.relatives().begin(), open.relatives().end());
  if (known.empty()) return 0;
  for (const auto& [id, batch] : mill.batches) {
    if (known.contains(batch->spec.retry_of()) && !known.contains(id)) return id;
  }
  return 0;
}

// Returns a frontier far ahead of the next task, or `asked` while that is far enough.
uint64_t FrontierAhead(const Batch& batch, uint64_t asked) {
  // The order inside the look-ahead is free, so the frontier has to lie beyond all of it, once
  // what is left fits there.
  const uint64_t next = batch.fresh.next();
  const uint64_t step = batch.blocks.costs_vary() && batch.fresh.FitsLookAhead()
                            ? 2 * LookAhead::kTasksMax
                            : std::clamp(next, kFrontierStepMin, kFrontierStepMax);
  return next + step / 2 <= asked ? asked : next + step;
}

// The tools of a worker are not confined, so a ticket gives them only its values. R300
std::string WhyNotConfinable(const pb::Spec& spec) {
  if (!spec.is_confined()) return "";
  const std::string cure = "; or ask the administrator for fanmill trust " + spec.owner();
  if (!spec.software().image().empty()) {
    return "the tasks of a ticket are confined, and cannot mount the files of a container. Use "
           "--software" +
           cure;
  }
  if (HasCommand(spec.handler()) || (!spec.has_software() && spec.files().part_file().empty()))
    return "";
  return "a ticket cannot choose the software or the stdin of a worker's tool. Use --tool" + cure;
}

}  // namespace

// ---- clients ------------------------------------------------------------------------------------

std::string Intake::Refusal(const pb::OpenBatch& open) const {
  if (open.token_high() == 0 && open.token_low() == 0) return "it needs a token";
  if (mill_.IsShuttingDown()) return kShuttingDown;
  if (mill_.journal_room == 0) return mill_.DiskFullText();
  const std::string spec = RefusalOf(open.spec(), mill_.options.spec_bytes_max);
  if (!spec.empty()) return spec;
  if (std::string why = WhyBadSecrets(open.spec(), open.secret_values()); !why.empty()) return why;
  if (std::string why = WhyBadVariables(open.caller_env()); !why.empty()) return why;
  if (std::string why = WhyNotConfinable(open.spec()); !why.empty()) return why;
  if (MissedRetry(mill_, open) != 0) return "another retry of its batch has come first";
  for (const pb::KnownBatch& earlier : open.earlier()) {  // R215
    if (StampsDiffer(earlier.stamp(), StampOf(earlier.batch())))
      return LostBatchText(earlier.batch());
  }
  const pb::Order& order = open.spec().order();
  uint32_t latest = order.after_each();
  for (const uint32_t earlier : order.after()) latest = std::max(latest, earlier);
  for (const uint32_t earlier : order.after_any()) latest = std::max(latest, earlier);
  if (latest > batches_through() && mill_.member.joined()) {  // R169
    return "it follows batch " + std::to_string(latest) +
           ", which does not exist; to see all batches: fanmill list";
  }
  const size_t live = mill_.batches.size() - mill_.closed.size();
  const auto own = mill_.unfinished.find(open.spec().owner());
  const std::string at_limit =
      " unfinished batches, the maximum; wait until one ends, or cancel one";
  if (live >= mill_.options.batches_live_max) {
    return "the cluster already has " + std::to_string(live) + at_limit;
  }
  if (own != mill_.unfinished.end() && own->second >= mill_.options.batches_of_owner_max) {
    return "you already have " + std::to_string(own->second) + at_limit;
  }
  return {};
}

void Intake::OnOpen(Instant now, PeerId from, const pb::OpenBatch& open, Outbox& outbox) {
  if (const uint32_t seen = BatchOfToken(open); seen != 0) {  // R80
    mill_.Count("R80");
    if (IsPending(seen, Record::kOpened)) return;  // is answered once it is durable
    if (Batch* batch = mill_.Find(seen)) HearFrom(now, from, *batch);
    return AnswerOpen(from, open, seen, {}, outbox);
  }
  const std::string refusal = Refusal(open);
  if (!refusal.empty()) {
    mill_.Count("open_refused");
    return AnswerOpen(from, open, 0, "the batch was rejected: " + refusal, outbox);
  }
  if (!mill_.member.joined()) return mill_.Count("open_too_early");  // R17: is asked again
  if (batches_through() > last_batch_) mill_.Count("R17");
  last_batch_ = batches_through();
  if (const uint32_t known = open.known_through();
      known > last_batch_ && known - last_batch_ <= kSkippedNumbersMax) {
    last_batch_ = known;  // R215
  }
  ++last_batch_;
  mill_.has_halts |= open.spec().has_halt();
  const uint32_t batch = last_batch_;
  const Token token{open.token_high(), open.token_low()};
  tokens_[token] = batch;
  token_of_[batch] = token;
  Record record;
  record.set_batch(batch);
  *record.mutable_opened() = Secrets::WithoutValues(open);
  mill_.Add(batch, record.opened(), now);
  secrets_.Keep(batch, open, outbox);
  Write(std::move(record), 0, from, outbox);
}

uint32_t Intake::batches_through() const {  // R17
  const pb::ClusterState& state = mill_.member.state();
  return std::max({last_batch_, state.batches_through(), state.ledger_through()});
}

void Intake::AnswerOpen(PeerId to, const pb::OpenBatch& open, uint32_t batch,
                        const std::string& error, Outbox& outbox) const {
  pb::Envelope envelope = mill_.NewEnvelope();
  pb::BatchOpened& opened = *envelope.mutable_batch_opened();
  opened.set_batch(batch);
  envelope.set_stamp(StampOf(batch));
  opened.set_error(error);
  if (batch == 0) opened.set_newer_retry(MissedRetry(mill_, open));
  opened.set_room_bytes(batch == 0 ? 0 : std::max(Room(mill_).For(mill_.Find(batch)), kRoomMin));
  opened.set_token_high(open.token_high());
  opened.set_token_low(open.token_low());
  const Batch* known = mill_.Find(batch);  // `open` may have only the token
  opened.set_no_rerun((known != nullptr ? known->spec : open.spec()).no_rerun());
  outbox.Send(to, std::move(envelope));
}

void Intake::OnAppend(Instant now, PeerId from, const pb::AppendTasks& append, Outbox& outbox) {
  Batch* batch = mill_.Find(append.batch());
  if (batch == nullptr || !batch->life.live()) {
    return Answer(from, append.batch(),
                  WhyNotLive(append.batch(), batch) + "; it accepts no more tasks", outbox);
  }
  HearFrom(now, from, *batch);
  const uint64_t known = batch->accepted();
  const bool news = append.first() <= known && append.count() <= kTasksPerBatchMax &&
                    append.first() + append.count() > known;
  if (!news || batch->life.sealed() || IsPending(append.batch(), Record::kSealed)) {  // R81, R83
    mill_.Count("R81");
    const bool underway = append.first() <= known && known > batch->life.durable();
    if (underway && WillBeWritten()) return;  // is answered then: no client asks in a circle
    return Answer(from, append.batch(), {}, outbox);
  }
  if (append.first() + append.count() > batch->tasks_max) {
    const std::string limit = batch->IsGang()       ? "the gang has only "
                              : batch->HasNumbers() ? "the batch has numbers for only "
                                                    : "a batch can have at most ";
    return Answer(
        from, append.batch(),
        limit + CountText(batch->tasks_max, "task") + "; submit the rest as another batch", outbox);
  }
  const bool weighs =
      !append.payloads().empty() || append.cost_us_size() > 0 || append.attachment_size() > 0;
  if (weighs && Room(mill_).For(batch) == 0) {  // R82
    mill_.Count("R82");
    return Answer(from, append.batch(), {}, outbox);
  }
  Record record;
  record.set_batch(append.batch());
  *record.mutable_appended() = CutOverlap(append, known);
  if (batch->IsGang()) record.mutable_appended()->clear_cost_us();  // Its parts keep their order.
  batch->blocks.Append(record.appended(), sequence_ + 1);
  batch->input.OnTasks(now);
  mill_.feed_all |= batch->life.started();  // R113
  Write(std::move(record), batch->accepted(), from, outbox);
}

void Intake::OnSeal(Instant now, PeerId from, const pb::Seal& seal, Outbox& outbox) {
  Batch* batch = mill_.Find(seal.batch());
  if (batch == nullptr || (!batch->life.live() && !batch->life.sealed())) {
    return Answer(from, seal.batch(), WhyNotLive(seal.batch(), batch) + "; it cannot be completed",
                  outbox);
  }
  const bool counts = !batch->life.sealed() && seal.tasks() == batch->accepted() &&
                      seal.tasks() == batch->life.durable() &&
                      !IsPending(seal.batch(), Record::kSealed);
  if (!counts) {  // R83: said again, or of another count
    mill_.Count("R83");
    const bool underway =
        batch->accepted() > batch->life.durable() || IsPending(seal.batch(), Record::kSealed);
    if (underway && WillBeWritten()) return;  // the answer will come
    return Answer(from, seal.batch(), {}, outbox);
  }
  Record record;
  record.set_batch(seal.batch());
  *record.mutable_sealed() = seal;
  batch->input.OnSeal(now);
  Write(std::move(record), seal.tasks(), from, outbox);
}

void Intake::HearFrom(Instant now, PeerId submitter, Batch& batch) {
  submitters_[batch.id] = submitter;
  batch.life.SetDeserted(false);
  ask_at_ = std::min(ask_at_, now + mill_.options.lease);
}

void Intake::Tick(Instant now, Outbox& outbox) {  // R112
  if (now < ask_at_) return;
  std::erase_if(submitters_, [&](const auto& entry) {
    const Batch* batch = mill_.Find(entry.first);
    return batch == nullptr || !batch->life.live() || batch->life.sealed() ||
           batch->life.deserted();
  });
  ask_at_ = submitters_.empty() ? kNever : now + mill_.options.lease;
  for (const auto& [id, submitter] : submitters_) {
    const Batch* batch = mill_.Find(id);  // with tasks that are not durable, its submitter waits
    if (batch->accepted() == batch->life.durable()) Answer(submitter, id, {}, outbox);
  }
}

void Intake::OnUndeliverable(const Undeliverable& failed) {  // R112
  if (!failed.unreachable) return;
  for (const auto& [id, submitter] : submitters_) {
    if (Batch* batch = mill_.Find(id); batch != nullptr && submitter == failed.to) {
      mill_.Count("R112");
      batch->life.SetDeserted(true);
    }
  }
}

void Intake::Answer(PeerId to, uint32_t batch, const std::string& error, Outbox& outbox) {
  pb::Envelope envelope = mill_.NewEnvelope();
  pb::Appended& appended = *envelope.mutable_appended();
  appended.set_batch(batch);
  appended.set_error(error);
  const Batch* known = mill_.Find(batch);
  appended.set_room_bytes(Room(mill_).For(known));
  if (mill_.journal_room == 0) appended.set_no_room(mill_.DiskFullText());
  if (known != nullptr) {
    appended.set_tasks(known->life.durable());
    appended.set_sealed(known->life.sealed());
  }
  if (appended.room_bytes() == 0 && error.empty()) {
    const std::pair waiter(to, batch);
    if (std::ranges::find(waiting_, waiter) == waiting_.end()) waiting_.push_back(waiter);
    if (waiting_.size() > mill_.options.intake_waiters_max) waiting_.pop_front();
  }
  outbox.Send(to, std::move(envelope));
}

void Intake::TellRoom(Outbox& outbox) {
  if (waiting_.empty()) return;
  const Room room(mill_);
  for (const auto& waiter : std::exchange(waiting_, {})) {
    if (room.For(mill_.Find(waiter.second)) > 0) {
      Answer(waiter.first, waiter.second, {}, outbox);
    } else {
      waiting_.push_back(waiter);
    }
  }
}

// ---- the journal --------------------------------------------------------------------------------

void Intake::Write(Record record, uint64_t value, PeerId reply_to, Outbox& outbox) {
  pending_.push_back({++sequence_, record.fact_case(), record.batch(), value, reply_to});
  const uint32_t owner = record.has_forgotten() ? 0 : record.batch();
  std::string bytes = record.SerializeAsString();
  stored_.OnRow(owner, sequence_, bytes.size());
  const bool is_private =  // R135
      record.has_opened() && !record.opened().spec().env().empty() && !mill_.options.keeps_rows;
  outbox.Send(PeerId{Channel::kJournal},
              JournalWrite{sequence_, owner, std::move(bytes), {}, is_private});
}

bool Intake::IsPending(uint32_t batch, Record::FactCase fact) const {
  return std::ranges::any_of(pending_, [&](const Pending& pending) {
    return pending.batch == batch && pending.fact == fact;
  });
}

bool Intake::IsWritingTasks() const {
  return WillBeWritten() &&
         std::ranges::find(pending_, Record::kAppended, &Pending::fact) != pending_.end();
}

void Intake::OnDurable(Instant now, const JournalDurable& durable, Outbox& outbox) {
  durable_ = std::max(durable_, std::min(durable.through, sequence_));
  while (!pending_.empty() && pending_.front().sequence <= durable_) {
    const Pending pending = pending_.front();
    pending_.pop_front();
    Apply(now, pending, outbox);
  }
  SaveIfDue(outbox);
}

void Intake::Apply(Instant now, const Pending& pending, Outbox& outbox) {
  Batch* batch = mill_.Find(pending.batch);
  if (batch == nullptr) return;
  switch (pending.fact) {
    case Record::kOpened: {
      pb::OpenBatch token;
      token.set_token_high(token_of_.at(pending.batch).first);
      token.set_token_low(token_of_.at(pending.batch).second);
      AnswerOpen(pending.reply_to, token, pending.batch, {}, outbox);
      HearFrom(now, pending.reply_to, *batch);
      mill_.member.News(now);
      break;
    }
    case Record::kAppended:  // R81
      if (batch->fresh.next() > batch->life.durable()) mill_.Count("R113");
      if (batch->life.live()) batch->life.MakeDurable(pending.value);
      batch->MeasureInput(now);
      mill_.feed_all |= mill_.options.values_may_change || batch->spec.group() != 0;  // R113, R208
      Answer(pending.reply_to, pending.batch, {}, outbox);
      break;
    case Record::kSealed:  // R83
      batch->life.Seal();
      if (batch->life.started()) mill_.feed_all = mill_.facts_news = true;
      mill_.member.News(now);
      Answer(pending.reply_to, pending.batch, {}, outbox);
      break;
    case Record::kFrontier:
      batch->fresh.SetFrontier(pending.value);
      mill_.feed_all = true;
      break;
    case Record::kHalted:  // R156
      batch->halt.is_durable = true;
      break;
    default:
      break;
  }
}

uint64_t Intake::WriteRow(Record record, Outbox& outbox) {
  Write(std::move(record), 0, {}, outbox);
  return sequence_;
}

void Intake::WriteStarted(const Batch& batch, Outbox& outbox) {
  Record record;
  record.set_batch(batch.id);
  record.set_started(batch.id);
  record.set_earlier_end(batch.earlier_end);
  Write(std::move(record), 0, {}, outbox);
}

void Intake::WriteClosed(const pb::BatchClosed& closed, Outbox& outbox) {
  Record record;
  record.set_batch(closed.batch());
  *record.mutable_closed() = closed;
  Write(std::move(record), 0, {}, outbox);
}

void Intake::WriteLosses(Outbox& outbox) {
  for (const Record& record : std::exchange(mill_.losses, {})) {
    const uint64_t row = WriteRow(record, outbox);
    Batch* batch = mill_.Find(record.batch());
    if (batch == nullptr || !record.has_restarted()) continue;
    const uint64_t older = std::exchange(batch->restart_rows[record.restarted().task()], row);
    if (older != 0) stored_.DeleteRows(*batch, {older}, outbox);
  }
}

void Intake::MoveFrontiers(const IdleSlots& idle_slots, Outbox& outbox) {
  const bool is_shutting_down = mill_.IsShuttingDown();
  for (const auto& [id, batch] : mill_.active) {
    if (!batch->life.IsRunning() || batch->gate != nullptr) continue;  // R170
    uint64_t& asked = batch->frontier_asked;
    asked = std::max(asked, batch->fresh.allowed());
    uint64_t wanted = asked;
    if (is_shutting_down || batch->life.IsStopped() ||
        (batch->IsGang() && idle_slots(*batch) == 0)) {  // It gathers. R284
      if (asked == batch->fresh.allowed() && batch->Rewind()) wanted = batch->fresh.allowed();
    } else if (asked >= batch->accepted()) {
      continue;
    } else if (batch->IsGang()) {
      wanted = batch->accepted();
    } else if (!batch->spec.no_rerun()) {
      wanted = FrontierAhead(*batch, asked);
    } else if (!batch->HasWork()) {
      // A restart loses the tasks below the frontier, so it covers only those that start now.
      wanted = std::max(asked,
                        std::min(batch->fresh.next() + idle_slots(*batch), batch->life.durable()));
    }
    if (wanted == asked) continue;
    asked = wanted;
    Record record;
    record.set_batch(id);
    record.mutable_frontier()->set_below(asked);
    Write(std::move(record), asked, {}, outbox);
    const uint64_t older = std::exchange(batch->frontier_row, sequence_);
    if (older != 0 && batch->blocks.drops()) stored_.DeleteRows(*batch, {older}, outbox);  // R203
  }
}

void Intake::CheckInvariants() const {
  FANMILL_CHECK(durable_ + pending_.size() == sequence_, "every row is durable or pending");
  FANMILL_CHECK(waiting_.size() <= mill_.options.intake_waiters_max);
}

}  // namespace fanmill::ventilator
