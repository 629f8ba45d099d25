// The order in which the ledger deletes files and results, and the rows that record it.
#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "lib/core/range_set.h"
#include "sink/ledger.h"

namespace fanmill {
namespace {

using Need = HeldPieces::Need;

// Inputs that no task needs stay for later batches while all inputs have less than this.
constexpr uint64_t kCachedInputBytesMax = uint64_t{50} << 30;
// A reader of returned files asks again within this time.
constexpr Duration kFilesReadWithin = Seconds(10);
// An upload that waits for space asks again within this time.
constexpr Duration kUploadAsksWithin = Seconds(1);
// A worker repeats the parts of an output within this time.
constexpr Duration kPartsRepeatWithin = Seconds(10);
// A sweep frees so many reserves more than it must, because a full sink delays tasks.
constexpr uint64_t kSweptReserves = 4;

// Returns true if a reader is busy with results of the batch, which can go afterwards.
bool IsBeingUsed(const Batch& batch, Instant now) {
  return batch.used_at.has_value() && batch.used_below <= batch.fold.last_terminal_row() &&
         !batch.fold.closed() &&
         std::max(batch.used_at, batch.files_read_at) > now - kFilesReadWithin;
}

}  // namespace

bool Ledger::HasRoomFor(uint64_t bytes, Instant now, Outbox& outbox) {
  MakeRoom(room_.WantedForRow(bytes), now, outbox);
  const bool fits = room_.TakesRow(bytes);
  if (!fits) Count("R65");
  return fits;
}

bool Ledger::TakesPart(const Wire& wire, const Batch& batch, Instant now, Outbox& outbox) {  // R188
  const pb::OutputPart& part = wire.envelope->output();
  const Batch* const first = now < turn_.until ? batches_.Find(turn_.batch) : nullptr;
  if (first != nullptr && !first->fold.closed() && !first->fold.IsTerminal(turn_.task)) {
    if (!turn_.Has(part)) return false;
    turn_.until = now + kPartsRepeatWithin;
  }
  if (HasRoomFor(Commit::BytesOf(wire), now, outbox)) {
    const uint64_t wanted = room_.WantedForPart(Commit::BytesOf(wire));
    MakeRoom(wanted, now, outbox);
    if (room_.Lack(wanted) == 0) return true;
    Count("R65");
  }
  const bool may_pass = room_.LacksMemoryAlone() || sweep_.is_running() || IsBeingUsed(batch, now);
  if (!may_pass && options_.has_store) GiveTurn(*wire.envelope, now, outbox);
  return false;
}

// The other outputs go only after a row records it, because a checkpoint may name their parts.
void Ledger::GiveTurn(const pb::Envelope& refused, Instant now, Outbox& outbox) {
  const pb::OutputPart& part = refused.output();
  const OutputTurn turn{part.batch(), part.chunk(), part.task(), now + kPartsRepeatWithin};
  for (auto& [number, batch] : batches_.all()) {
    if (batch.closing || batch.fold.closed()) continue;
    for (pb::OutputPart& other : batch.fold.parts().Unclaimed()) {
      if (turn.Has(other) || !batch.arriving.insert(PartKey(other)).second) continue;
      Count("R188");
      turn_ = turn;
      other.set_batch(number);
      auto envelope = std::make_shared<pb::Envelope>(refused);  // A part needs a worker's header.
      *envelope->mutable_output() = std::move(other);
      commit_.WriteFrame(number, {envelope, Encode(Wire{envelope, {}})}, now, outbox);
    }
  }
}

void Ledger::DiscardParts(Batch& batch, uint64_t task, uint64_t chunk, uint32_t stream) {
  auto [rows, bytes] = batch.fold.parts().Discard(task, chunk, stream);
  if (!rows.empty()) discarded_.push_back({batch.fold.batch(), std::move(rows), bytes});
}

void Ledger::DeleteDiscarded(Instant now, Outbox& outbox) {
  for (SpentRows& spent : std::exchange(discarded_, {})) {
    room_.OnRowsDeleted(spent.bytes);
    Release(std::move(spent), now, outbox);
  }
}

// The whole rest of the upload has to fit, or several could share the space and none would end.
void Ledger::MakeRoomForUpload(uint32_t number, const pb::Unsent& unsent, pb::StoreReply& reply,
                               Instant now, Outbox& outbox) {
  if (room_.RefusesForGood(now, number, unsent, reply)) return Count("R188");
  const bool may_delete =
      unsent.is_exact() ||
      unsent.bytes() <= std::max<uint64_t>(room_.ReserveBytes(), 2 * kPieceBytesMax);
  if (unsent.kind() != pb::Hold::RETURNED) {  // R180
    const uint64_t most = room_.InputBytesMax();
    const auto inputs = [&] { return store_.held().input_bytes() + unsent.bytes(); };
    // The cache shrinks by an eighth more, so that not each piece needs a search.
    if (const uint64_t aim = std::min(most, kCachedInputBytesMax); inputs() > aim) {
      Evict(
          Need::kCache, [&](uint64_t) { return inputs() <= aim - aim / 8; }, now, outbox);
    }
    if (may_delete)
      Evict(
          Need::kRetry, [&](uint64_t) { return inputs() <= most; }, now, outbox);
    if (inputs() > most) {
      Count("R180");
      return reply.set_no_room(room_.WhyNoInputs(now, number));
    }
  }
  const uint64_t wanted = room_.WantedForUpload(number, unsent);
  if (may_delete) MakeRoom(wanted, now, outbox);
  if (room_.Lack(wanted) == 0) return;
  reply.set_no_room(room_.WhyFull());
  if (unsent.waited_us() < kUploadWaitsAfterUs) return;
  upload_waits_until_ = now + kUploadAsksWithin;
  Batch* const batch = batches_.Find(number);
  if (batch != nullptr && !IsBeingUsed(*batch, now))
    batch->upload_waits_until = upload_waits_until_;
}

// While there is no space, no tasks are handed out, so no result comes that could ask for space.
void Ledger::MakeRoomFor(const pb::FactsRequest& request, Instant now, Outbox& outbox) {
  if (room_.ReportedBytes() > 0) return;
  const bool waits = std::ranges::any_of(request.batches(), [this](const pb::BatchFacts& facts) {
    const Batch* batch = batches_.Find(facts.batch());
    return facts.started() && batch != nullptr && !batch->fold.closed();
  });
  if (waits) MakeRoom(room_.WantedForTasks(), now, outbox);
}

// Deletes until `wanted` bytes are free, the least valuable first. A sweep ends later. R187
void Ledger::MakeRoom(uint64_t wanted, Instant now, Outbox& outbox) {
  if (room_.Lack(wanted) == 0) return;
  const auto evict = [&](Need need) {
    Evict(
        need, [&](uint64_t freed) { return freed >= room_.Lack(wanted); }, now, outbox);
    return room_.Lack(wanted) == 0;
  };
  if (evict(Need::kCache) || DropEnded(wanted, true, now, outbox) || evict(Need::kDelivered) ||
      sweep_.is_running()) {
    return;
  }
  bool reader_frees_enough = false;
  for (const auto& [number, batch] : batches_.all()) {
    if (batch.forgotten()) continue;
    const bool is_used = IsBeingUsed(batch, now);
    if (is_used && batch.AllBytes() >= std::max(room_.Lack(wanted), room_.ReserveBytes())) {
      reader_frees_enough = true;
    }
    const bool is_worth_it =
        batch.RowBytes() >= std::max(room_.ReserveBytes(), is_used ? batch.file_bytes : 0);
    if (!is_worth_it || batch.swept_below >= batch.used_below || now < readers_return_by_) continue;
    const uint64_t bytes = room_.Lack(wanted) + kSweptReserves * room_.ReserveBytes();
    if (sweep_.Begin(batch, bytes, outbox)) return;
  }
  if (reader_frees_enough || evict(Need::kUnfinished)) return;
  for (const auto& [number, batch] : batches_.all()) {
    const bool is_worth_it = !batch.fold.closed() && batch.RowBytes() >= room_.ReserveBytes();
    if (is_worth_it && now >= readers_return_by_ &&
        sweep_.BeginWithFailures(batch, room_.ReserveBytes(), outbox))
      return;
  }
  if (!evict(Need::kRetry)) DropEnded(wanted, false, now, outbox);
}

void Ledger::Evict(Need need, absl::FunctionRef<bool(uint64_t)> is_enough, Instant now,
                   Outbox& outbox) {
  const uint64_t before = store_.held().bytes();
  store_.Evict(need, is_enough, StoreScene(now, outbox));
  room_.OnPiecesChanged(before);
}

// Returns true if `wanted` bytes are free now. R68
bool Ledger::DropEnded(uint64_t wanted, bool only_read_successes, Instant now, Outbox& outbox) {
  if (now < readers_return_by_ || !store_.is_loaded()) return false;
  const absl::btree_set<uint32_t> being_read = BeingRead(now, outbox);
  std::vector<const Batch*> ended;
  for (const uint32_t number : ended_) {
    const Batch* batch = batches_.Find(number);
    const bool may_go = !only_read_successes || (batch->IsRead() && !batch->MayBeRetried());
    if (may_go && !being_read.contains(number)) ended.push_back(batch);
  }
  for (const uint32_t number : room_.ToDelete(wanted, ended)) {
    Count("R68");
    Drop(number, "the sink needs space", now, outbox);
  }
  return room_.Lack(wanted) == 0;
}

absl::btree_set<uint32_t> Ledger::BeingRead(Instant now, Outbox& outbox) {
  absl::btree_set<uint32_t> numbers = reads_.BeingRead(SceneNow(now, outbox));
  if (store_.held().holds() == 0) return numbers;
  for (const auto& [number, batch] : batches_.all()) {
    const bool is_wanted = batch.has_files && !batch.are_files_delivered;
    if (is_wanted && batch.files_read_at > now - kFilesReadWithin) numbers.insert(number);
  }
  return numbers;
}

void Ledger::OnSwept(Instant now, const JournalRows& rows, Outbox& outbox) {  // R189
  SpentRows spent = sweep_.OnRows(rows, now, outbox);
  if (spent.rows.empty()) return;
  Count("R189");
  room_.OnRowsDeleted(spent.bytes);
  Release(std::move(spent), now, outbox);
}

void Ledger::LetGo(Instant now, Outbox& outbox) {  // R105
  const bool many_at_once =
      options_.journal_lasts && room_.ReportedBytes() > 0 && now >= upload_waits_until_;
  for (SpentRows& spent : reads_.TakeSpent(many_at_once ? options_.release_rows : 1)) {
    if (options_.has_store) room_.OnRowsDeleted(spent.bytes);
    Release(std::move(spent), now, outbox);
  }
}

// What recovery needs of the rows is written before they go.
void Ledger::Release(SpentRows spent, Instant now, Outbox& outbox) {
  Batch* batch = batches_.Find(spent.batch);
  if (batch == nullptr || batch->forgotten()) return;
  batch->released_bytes += spent.bytes;
  if (options_.journal_lasts) {
    pb::LedgerRecord record;
    *record.mutable_released() = batch->fold.Released();
    record.mutable_released()->set_bytes(batch->RowBytes());
    const uint64_t before = batch->released_row;
    batch->released_row = commit_.WriteRecord(0, std::move(record), now, outbox);
    ForgetReleased(before, outbox);
  }
  outbox.Send(PeerId{Channel::kJournal}, JournalForget{spent.batch, std::move(spent.rows)});
}

void Ledger::ForgetReleased(uint64_t row, Outbox& outbox) {
  if (row != 0) outbox.Send(PeerId{Channel::kJournal}, JournalForget{0, {row}});
}

void Ledger::Drop(uint32_t number, const std::string& why, Instant now, Outbox& outbox) {
  notices_.push_back(why + "; deleting the results of batch " + std::to_string(number) +
                     ", which has ended (its report is kept)");
  Forget(number, now, outbox);
}

void Ledger::Forget(uint32_t number, Instant now, Outbox& outbox) {
  std::erase(ended_, number);
  Batch& batch = *batches_.Find(number);
  Count("forgotten_batches");
  Count("forgotten_bytes", batch.RowBytes());
  room_.OnRowsDeleted(batch.RowBytes());
  batch.forgotten_row = commit_.written() + 1;
  forgotten_.push_back(number);
  batch.fold.Shed();
  batch.end_rows = {};
  batch.arriving.clear();
  pb::LedgerRecord record;
  *record.mutable_forgotten() = SavedEnd(batch, now);
  commit_.WriteRecord(0, std::move(record), now, outbox);
  outbox.Send(PeerId{Channel::kJournal}, JournalForget{number, {}, batch.RowBytes()});
  // The files go last, so that a crash leaves no result without them.
  const uint64_t piece_bytes = store_.held().bytes();
  store_.DropBatch(number, outbox);
  room_.OnPiecesChanged(piece_bytes);
  ForgetReleased(std::exchange(batch.released_row, 0), outbox);
  member_.News(now);  // `fanmill list` shows it
}

// Of the newest ones: the controller remembers the others.
pb::Ranges Ledger::Dropped() const {
  RangeSet dropped;
  const auto told = static_cast<int64_t>(std::min(forgotten_.size(), kDroppedToldMax));
  std::for_each(forgotten_.end() - told, forgotten_.end(),
                [&dropped](uint32_t number) { dropped.Add(number); });
  return dropped.Pack();
}

// ---- R109 ---------------------------------------------------------------------------------------

void Ledger::KeepNewest(Instant now, Outbox& outbox) {
  if (ended_.size() <= options_.keep_batches || now < readers_return_by_) return;
  const auto above = static_cast<int64_t>(ended_.size() - options_.keep_batches);
  const std::vector<uint32_t> old(ended_.begin(), ended_.begin() + above);
  const absl::btree_set<uint32_t> being_read = BeingRead(now, outbox);
  for (const uint32_t number : old) {
    if (being_read.contains(number)) continue;
    Count("R109");
    Drop(number, "fanmill-sink --keep is " + std::to_string(options_.keep_batches), now, outbox);
  }
}

void Ledger::OnPrune(Instant now, PeerId from, const pb::PruneRequest& request, Outbox& outbox) {
  Count("R109");
  pb::Envelope envelope = NewEnvelope(member_.identity());
  pb::PruneReply& reply = *envelope.mutable_prune_reply();
  reply.set_batch(request.batch());
  reply.set_request(request.request());
  const std::string name = "batch " + std::to_string(request.batch());
  const Batch* batch = batches_.Find(request.batch());
  if (batch == nullptr) {
    reply.set_no_such_batch(true);
    reply.set_error(NoSuchBatch(request.batch()));
  } else if (!batch->fold.closed()) {
    reply.set_error(name + " has not ended, so its results are kept; to end it: fanmill cancel " +
                    std::to_string(request.batch()));
  } else if (!batch->forgotten()) {
    const uint64_t before = batch->RowBytes() + store_.held().bytes();
    Forget(request.batch(), now, outbox);
    reply.set_bytes(before - store_.held().bytes());
  }
  outbox.Send(PeerId{Channel::kFacts, from.id}, std::move(envelope));
}

}  // namespace fanmill
