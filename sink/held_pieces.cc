#include "sink/held_pieces.h"

#include <algorithm>
#include <utility>

#include "lib/files/content.h"

namespace fanmill {
namespace {

constexpr uint64_t kHoldIndexBytes = 200;

// The names are hashes themselves, so a few of their bytes tell holds apart.
uint64_t HashOfHold(const pb::Hold& hold) {
  uint64_t hash = hold.task();
  for (size_t i = 0; i < hold.names().size(); i += kPieceNameBytes / 4) {
    hash = hash * 257 + static_cast<uint8_t>(hold.names()[i]);
  }
  return hash;
}

uint64_t NamesOfHold(const pb::Hold& hold) { return hold.names().size() / kPieceNameBytes; }

}  // namespace

HeldPieces::Name HeldPieces::NameOf(std::string_view name) {
  Name copy{};
  name.copy(copy.data(), copy.size());
  return copy;
}

const HeldPieces::Entry* HeldPieces::Find(std::string_view name) const {
  const auto found = pieces_.find(NameOf(name));
  return found == pieces_.end() ? nullptr : &found->second;
}

bool HeldPieces::Has(uint32_t batch, const pb::Hold& hold) const {
  const uint64_t hash = HashOfHold(hold);
  return std::any_of(keys_.lower_bound({batch, hash, 0}),
                     keys_.upper_bound({batch, hash, UINT64_MAX}), [&](const Key& key) {
                       const pb::Hold& has = holds_.at(std::get<2>(key)).hold;
                       return has.kind() == hold.kind() && has.task() == hold.task() &&
                              has.names() == hold.names();
                     });
}

void HeldPieces::AddHold(uint64_t row, uint32_t batch, const pb::Hold& hold) {
  holds_.emplace(row, Held{batch, hold});
  keys_.emplace(batch, HashOfHold(hold), row);
  index_bytes_ += kHoldIndexBytes + hold.names().size();
  const bool is_returned = hold.kind() == pb::Hold::RETURNED;
  if (Batch* const owner = is_returned ? batches_.Make(batch) : nullptr) owner->has_files = true;
  if (!is_returned) input_rows_.insert(row);
  for (uint64_t i = 0; i < NamesOfHold(hold); ++i) {
    Entry& entry = pieces_[NameOf(PieceName(hold.names(), i))];
    Count(entry, -1);
    ++entry.holds;
    if (is_returned) {
      entry.returned_by = batch;
    } else {
      ++entry.input_holds;
    }
    Count(entry, 1);
  }
}

void HeldPieces::AddPiece(const pb::StoredPiece& piece) {
  Entry& entry = pieces_[NameOf(piece.name())];
  DropBytes(entry);
  entry.row = piece.row();
  entry.bytes = static_cast<uint32_t>(piece.bytes());
  Count(entry, 1);
}

void HeldPieces::DropBatch(uint32_t batch, Outbox& outbox) {
  for (auto key = keys_.lower_bound({batch, 0, 0});
       key != keys_.end() && std::get<0>(*key) == batch; key = keys_.lower_bound({batch, 0, 0})) {
    DropHold(std::get<2>(*key));
  }
  Forget(outbox);
  if (unowned_bytes_ > 0) FindOwners();
}

// A returned piece counts for one batch. When that one goes, it counts for another that has it.
void HeldPieces::FindOwners() {
  for (const auto& [row, held] : holds_) {
    for (uint64_t i = 0; held.hold.kind() == pb::Hold::RETURNED && i < NamesOfHold(held.hold);
         ++i) {
      Entry& entry = pieces_.at(NameOf(PieceName(held.hold.names(), i)));
      Count(entry, -1);
      entry.returned_by = held.batch;
      Count(entry, 1);
    }
  }
}

void HeldPieces::Evict(Need most, absl::FunctionRef<bool()> is_enough, Outbox& outbox) {
  for (const Need need : {Need::kCache, Need::kRetry}) {
    for (auto next = input_rows_.begin();
         need <= most && next != input_rows_.end() && !is_enough();) {
      const uint64_t row = *next++;
      if (NeedOf(holds_.at(row)) > need) continue;
      DropHold(row);
      next = input_rows_.upper_bound(row);
    }
  }
  Forget(outbox);
}

void HeldPieces::DropDamaged(std::string_view name, Outbox& outbox) {
  DropBytes(pieces_.at(NameOf(name)));
  Forget(outbox);
}

void HeldPieces::DropLeftovers(Outbox& outbox) {
  for (auto next = pieces_.begin(); next != pieces_.end();) {
    if (next->second.holds == 0) DropBytes(next->second);
    next = next->second.holds == 0 ? pieces_.erase(next) : std::next(next);
  }
  Forget(outbox);
  for (const auto& [number, batch] : batches_.all()) {
    if (batch.forgotten()) DropBatch(number, outbox);
  }
}

HeldPieces::Need HeldPieces::NeedOf(const Held& held) const {
  const Batch* const batch = batches_.Find(held.batch);
  if (batch == nullptr) return Need::kNeeded;
  const BatchFold& fold = batch->fold;
  if (held.hold.kind() == pb::Hold::OF_TASK) {
    if (fold.ok().Test(held.hold.task())) return Need::kCache;
    return fold.closed() || fold.IsTerminal(held.hold.task()) ? Need::kRetry : Need::kNeeded;
  }
  if (!fold.closed()) return Need::kNeeded;
  return fold.cancelled() || fold.failed().count() > 0 ? Need::kRetry : Need::kCache;
}

void HeldPieces::DropHold(uint64_t row) {
  const auto [batch, hold] = std::move(holds_.extract(row).mapped());
  keys_.erase({batch, HashOfHold(hold), row});
  input_rows_.erase(row);
  index_bytes_ -= kHoldIndexBytes + hold.names().size();
  dropped_holds_.push_back(row);
  for (uint64_t i = 0; i < NamesOfHold(hold); ++i) {
    const auto piece = pieces_.find(NameOf(PieceName(hold.names(), i)));
    Entry& entry = piece->second;
    Count(entry, -1);
    if (hold.kind() != pb::Hold::RETURNED) {
      --entry.input_holds;
    } else if (entry.returned_by == batch) {
      entry.returned_by = 0;
    }
    --entry.holds;
    Count(entry, 1);
    if (entry.holds > 0) continue;
    DropBytes(entry);
    pieces_.erase(piece);
  }
}

void HeldPieces::DropBytes(Entry& entry) {
  if (entry.row == 0) return;
  Count(entry, -1);
  dropped_pieces_.push_back(std::exchange(entry.row, 0));
  entry.bytes = 0;
}

void HeldPieces::Count(const Entry& entry, int sign) {
  const auto change = static_cast<uint64_t>(sign * int64_t{entry.bytes});
  bytes_ += change;
  if (entry.input_holds > 0) input_bytes_ += change;
  if (entry.holds > entry.input_holds && entry.returned_by == 0) unowned_bytes_ += change;
  if (Batch* const batch = batches_.Find(entry.returned_by)) batch->file_bytes += change;
}

// A crash between two of these deletions leaves pieces without a hold, which DropLeftovers finds.
void HeldPieces::Forget(Outbox& outbox) {
  const auto forget = [&outbox](uint32_t batch, const std::vector<uint64_t>& rows) {
    if (!rows.empty()) outbox.Send(PeerId{Channel::kJournal}, JournalForget{batch, rows});
  };
  forget(kStoreRecordRows, std::exchange(dropped_holds_, {}));
  forget(kPieceRows, dropped_pieces_);
  for (uint64_t& row : dropped_pieces_) ++row;
  forget(kStoreRecordRows, std::exchange(dropped_pieces_, {}));
}

}  // namespace fanmill
