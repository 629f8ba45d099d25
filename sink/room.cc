// How much space the sink has for results, and which results it deletes to make more.
#include <algorithm>
#include <ranges>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "lib/core/printable.h"
#include "lib/core/range_set.h"
#include "lib/core/size_text.h"
#include "sink/ledger.h"

namespace fanmill {
namespace {

constexpr size_t kFolderShownMax = 90;  // leaves space for the rest where `status` shows it
constexpr size_t kBatchesNamedMax = 3;
// Results below this size are not worth a mention: without them, the disk is as full as before.
constexpr uint64_t kMentionedBytesMin = 1 << 20;
// Inputs that no task needs stay for later batches while all inputs have less than this.
constexpr uint64_t kCachedInputBytesMax = uint64_t{50} << 30;
// A reader of returned files asks again within this time.
constexpr Duration kFilesReadWithin = Seconds(10);

// Returns the largest batches that have results, the largest first.
std::vector<const Batch*> Largest(const Batches& batches) {
  std::vector<const Batch*> largest;
  for (const auto& [number, batch] : batches.all()) {
    if (!batch.forgotten() && batch.AllBytes() >= kMentionedBytesMin) largest.push_back(&batch);
  }
  std::ranges::stable_sort(largest, std::ranges::greater(), &Batch::AllBytes);
  largest.resize(std::min(largest.size(), kBatchesNamedMax));
  return largest;
}

uint64_t EndedBytes(const Batches& batches) {
  uint64_t bytes = 0;
  for (const auto& [number, batch] : batches.all()) {
    if (!batch.forgotten() && batch.fold.closed()) bytes += batch.AllBytes();
  }
  return bytes;
}

// Returns "Batch 2 uses 228 MiB, batch 1 30 MiB. To free space: fanmill prune 1".
// `has_limit`: of --disk. The sink then deletes results of a cancelled batch by itself, and
// deleting other files does not help.
std::string SpaceText(const Batches& batches, bool has_limit) {
  const std::vector<const Batch*> largest = Largest(batches);
  std::string uses;
  std::string ended;
  for (const Batch* batch : largest) {
    const uint32_t number = batch->fold.batch();
    absl::StrAppend(&uses, uses.empty() ? "Batch " : ", batch ", number,
                    uses.empty() ? " uses " : " ", SizeText(batch->AllBytes()));
    if (batch->fold.closed()) absl::StrAppend(&ended, " ", number);
  }
  if (!uses.empty()) uses += ". ";
  uses += has_limit ? "To free space: " : "To free space: delete other files, or ";
  if (!ended.empty()) return uses + "fanmill prune" + ended;
  if (EndedBytes(batches) >= kMentionedBytesMin) return uses + "fanmill prune --keep N";
  if (largest.empty()) return "Other files use the space: delete some of them";
  return uses + "fanmill cancel " + std::to_string(largest.front()->fold.batch());
}

}  // namespace

uint64_t Ledger::FreeBytes() const {
  const uint64_t held = std::min(commit_.held_bytes(), options_.memory_bytes);
  return std::min(options_.memory_bytes - held, journal_room_ + journal_beyond_);
}

// Results that are already on their way still find this space when nothing more is handed out: many
// tasks may wait for one of them.
uint64_t Ledger::ReserveBytes() const {
  return std::min(journal_room_max_ / kReserveRoomPart, kReserveRoomBytesMax);
}

// Space that is too small for a row that came counts as none: more such rows would only be dropped.
uint64_t Ledger::RoomBytes() const {
  const uint64_t free = FreeBytes();
  return free < lacked_ || journal_room_ < ReserveBytes() ? 0 : std::min(free, journal_room_);
}

// R65
bool Ledger::HasRoomFor(uint64_t bytes, Instant now, Outbox& outbox) {
  // If a smaller row found no space, MakeRoomFor tries again, and not each row that comes.
  if (journal_room_ < bytes && (lacked_ == 0 || bytes < lacked_)) {
    MakeRoom(std::max(bytes, ReserveBytes()), now, outbox);
  }
  const uint64_t room = FreeBytes();
  if (room > options_.memory_bytes / 2) told_of_full_ = false;  // told once each time it fills
  if (room >= bytes) {
    if (room >= lacked_) lacked_ = 0;
    return true;
  }
  lacked_ = bytes;
  Count("R65");
  if (!std::exchange(told_of_full_, true)) {
    notices_.push_back(WhyFull() + ". Until then, workers keep their new results");
  }
  return false;
}

// Inputs get at most half of the space, so that results always fit. R180
std::string Ledger::MakeRoomForPieces(const Store::Wanted& wanted, Instant now, Outbox& outbox) {
  if (!wanted.is_input) return HasRoomFor(wanted.bytes, now, outbox) ? "" : WhyFull();
  const uint64_t most = InputBytesMax();
  const auto inputs = [&] { return store_.held().input_bytes() + wanted.bytes; };
  using Need = HeldPieces::Need;
  // The cache shrinks by an eighth more, so that not each piece needs a search.
  if (const uint64_t aim = std::min(most, kCachedInputBytesMax); inputs() > aim) {
    const auto is_enough = [&](uint64_t) { return inputs() <= aim - aim / 8; };
    CountFreed(store_.Evict(Need::kCache, is_enough, StoreScene(now, outbox)));
  }
  if (inputs() > most) {
    const auto is_enough = [&](uint64_t) { return inputs() <= most; };
    CountFreed(store_.Evict(Need::kRetry, is_enough, StoreScene(now, outbox)));
  }
  if (inputs() > most) {
    Count("R180");
    return "the files of unfinished tasks use half of the sink's space in " + FolderText() +
           ". More are sent when tasks have ended. If none can end, cancel a batch, or give the "
           "sink more space";
  }
  MakeRoom(wanted.bytes + ReserveBytes(), now, outbox);
  return journal_room_ >= wanted.bytes + ReserveBytes() && FreeBytes() >= wanted.bytes ? ""
                                                                                       : WhyFull();
}

// `fanmill status` shows it.
std::string Ledger::WhyFull() const {
  if (LacksMemoryAlone()) return "the sink is waiting for its disk to write results";
  if (!options_.full_text.empty()) return options_.full_text;
  return "no space left for results in " + FolderText() + " (available: " + AvailableText() +
         "). " + SpaceText(batches_, HasLimit()) +
         ". Nothing is lost: tasks continue within seconds when there is space";
}

std::string Ledger::FolderText() const { return Printable(options_.folder, kFolderShownMax); }

std::string Ledger::AvailableText() const {
  return SizeText(journal_room_) +
         (HasLimit() ? " of --disk " + SizeText(options_.disk_bytes) : std::string());
}

// ---- R68 ----------------------------------------------------------------------------------------

// If a report is older than the last deletion, it does not contain the space that this freed.
// Without the correction, each such report would delete another batch.
void Ledger::OnJournalRoom(const JournalRoom& room) {
  if (commit_.durable() >= dropped_row_) dropped_bytes_ = 0;
  journal_room_ = room.bytes + dropped_bytes_;
  journal_beyond_ = room.beyond;
  journal_room_max_ = std::max(journal_room_max_, room.bytes);
  WarnIfNearlyFull();
}

// The journal deletes the rows before it commits the next one.
void Ledger::CountFreed(uint64_t bytes) {
  if (bytes == 0) return;
  journal_room_ += std::min(bytes, UINT64_MAX - journal_room_);  // or none was told yet
  dropped_bytes_ += bytes;
  dropped_row_ = commit_.written() + 1;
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

// At 80 %, once each time that results come to use so much of the space that they can have.
void Ledger::WarnIfNearlyFull() {
  if (!options_.full_text.empty()) return;
  uint64_t used = 0;
  result_bytes_ = 0;
  for (const auto& [number, batch] : batches_.all()) {
    if (batch.forgotten()) continue;
    used += batch.AllBytes();
    result_bytes_ += batch.bytes;
  }
  if (used < journal_room_) warned_of_nearly_full_ = false;
  if (used < kMentionedBytesMin || used / 4 < journal_room_) return;
  if (std::exchange(warned_of_nearly_full_, true)) return;
  notices_.push_back(
      "results use " + SizeText(used) + " in " + FolderText() + " (still available: " +
      AvailableText() + "). When the space is used up, results of ended batches are deleted" +
      (HasLimit() ? ""
                  : " if a client has read them or the batch was cancelled; all others stay, and "
                    "tasks wait until there is space") +
      ". To free space: fanmill prune --keep N, or start fanmill-sink with --keep N");
}

// While there is no space, no tasks are handed out, so no result comes that could ask for space.
void Ledger::MakeRoomFor(const pb::FactsRequest& request, Instant now, Outbox& outbox) {
  if (RoomBytes() > 0) return;
  const bool waits = std::ranges::any_of(request.batches(), [this](const pb::BatchFacts& facts) {
    const Batch* batch = batches_.Find(facts.batch());
    return facts.started() && batch != nullptr && !batch->fold.closed();
  });
  if (waits) MakeRoom(std::max({lacked_, ReserveBytes(), uint64_t{1}}), now, outbox);
}

// Deletes results until `wanted` bytes are free, or none if all that may go are too few.
void Ledger::MakeRoom(uint64_t wanted, Instant now, Outbox& outbox) {
  if (journal_room_ >= wanted) return;
  const auto is_enough = [&](uint64_t freed) { return journal_room_ + freed >= wanted; };  // R180
  CountFreed(store_.Evict(HeldPieces::Need::kRetry, is_enough, StoreScene(now, outbox)));
  if (journal_room_ >= wanted) return;
  uint64_t room = journal_room_;
  std::vector<const Batch*> chosen;
  for (const Batch* batch : Droppable(now, outbox)) {
    if (room >= wanted) break;
    room += batch->AllBytes();
    chosen.push_back(batch);
  }
  if (room < wanted) return;
  for (const Batch* batch : chosen | std::views::reverse) {
    if (room - batch->AllBytes() >=
        wanted) {  // a small batch stays if a large one has to go anyway
      room -= batch->AllBytes();
      continue;
    }
    Count("R68");
    Drop(batch->fold.batch(), "the sink needs space", now, outbox);
  }
}

// Returns the ended batches whose results may be deleted, the first to go first.
std::vector<const Batch*> Ledger::Droppable(Instant now, Outbox& outbox) {
  if (ended_.empty() || now < readers_return_by_ || !store_.is_loaded()) return {};
  const absl::btree_set<uint32_t> being_read = BeingRead(now, outbox);
  std::vector<const Batch*> read;
  std::vector<const Batch*> cancelled;  // unread, as the next
  std::vector<const Batch*> unread;
  for (const uint32_t number : ended_) {
    if (being_read.contains(number)) continue;
    const Batch* batch = batches_.Find(number);
    const bool is_read = batch->read && (!batch->has_files || batch->are_files_delivered);  // R180
    (is_read ? read : batch->fold.cancelled() ? cancelled : unread).push_back(batch);
  }
  std::ranges::stable_sort(read, std::ranges::greater(), &Batch::AllBytes);
  read.insert(read.end(), cancelled.begin(), cancelled.end());
  if (HasLimit()) read.insert(read.end(), unread.begin(), unread.end());
  return read;
}

// R105. What recovery needs of the rows is written before they go.
void Ledger::LetGo(Instant now, Outbox& outbox) {
  const bool many_at_once = options_.journal_lasts && RoomBytes() > 0;
  const uint64_t rows_min = many_at_once ? options_.release_rows : 1;
  for (auto& [number, rows] : reads_.TakeSpent(rows_min)) {
    Batch* batch = batches_.Find(number);
    if (batch == nullptr || batch->forgotten()) continue;
    if (options_.journal_lasts) {
      pb::LedgerRecord record;
      *record.mutable_released() = batch->fold.Released();
      const uint64_t before = batch->released_row;
      batch->released_row = commit_.WriteRecord(0, std::move(record), now, outbox);
      ForgetReleased(before, outbox);
    }
    outbox.Send(PeerId{Channel::kJournal}, JournalForget{number, std::move(rows)});
  }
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
  Count("forgotten_bytes", batch.bytes);
  batch.forgotten_row = commit_.written() + 1;
  forgotten_.push_back(number);
  batch.fold.Shed();
  batch.end_rows = {};
  batch.arriving.clear();
  pb::LedgerRecord record;
  *record.mutable_forgotten() = SavedEnd(batch, now);
  commit_.WriteRecord(0, std::move(record), now, outbox);
  outbox.Send(PeerId{Channel::kJournal}, JournalForget{number, {}, batch.bytes});
  // The files go last, so that a crash leaves no result without them.
  CountFreed(batch.bytes + store_.DropBatch(number, outbox));
  dropped_row_ = batch.forgotten_row;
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
    const uint64_t before = batch->bytes + store_.held().bytes();
    Forget(request.batch(), now, outbox);
    reply.set_bytes(before - store_.held().bytes());
  }
  outbox.Send(PeerId{Channel::kFacts, from.id}, std::move(envelope));
}

}  // namespace fanmill
