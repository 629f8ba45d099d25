#include "sink/held_pieces.h"

#include <algorithm>
#include <unordered_set>
#include <utility>

#include "lib/files/content.h"

namespace fanmill {
namespace {

constexpr uint64_t kHoldIndexBytes = 200;

// The names are hashes themselves, so a few of their bytes tell holds apart.
uint64_t HashOfHold(const pb::Hold& hold) {
  uint64_t hash = hold.snapshot().chunk() ^ hold.snapshot().sequence() ^ hold.first_piece();
  for (size_t i = 0; i < hold.names().size(); i += kPieceNameBytes / 4) {
    hash = hash * 257 + static_cast<uint8_t>(hold.names()[i]);
  }
  return hash;
}

bool AreSameHolds(const pb::Hold& one, const pb::Hold& other) {
  const auto facts = [](const pb::Hold& hold) {
    const pb::Snapshot& snapshot = hold.snapshot();
    return std::tuple(hold.kind(), hold.is_delivered(), hold.is_task_known(), hold.has_snapshot(),
                      snapshot.kind(), snapshot.chunk(), snapshot.sequence(), hold.first_piece(),
                      hold.completes());
  };
  return facts(one) == facts(other) && one.names() == other.names();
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

uint64_t HeldPieces::RowOf(uint32_t batch, const pb::Hold& hold, const std::string& sender,
                           bool is_claim) const {
  const uint64_t hash = HashOfHold(hold);
  const auto end = keys_.upper_bound({batch, hold.task(), hash, UINT64_MAX});
  for (auto key = keys_.lower_bound({batch, hold.task(), hash, 0}); key != end; ++key) {
    const Held& has = holds_.at(std::get<3>(*key));
    if (has.is_claim != is_claim || (is_claim && has.sender != sender)) continue;
    if (AreSameHolds(has.hold, hold)) return std::get<3>(*key);
  }
  return 0;
}

bool HeldPieces::Renew(uint32_t batch, const pb::Hold& hold, const std::string& sender,
                       bool is_claim) {
  const uint64_t row = RowOf(batch, hold, sender, is_claim);
  if (row == 0) return false;
  Held& has = holds_.at(row);
  has.renewal = ++renewals_;
  if (has.sender != sender) has.sender.clear();
  return true;
}

// The newest holds come first, because a piece may have thousands, and the reader's is mostly new.
bool HeldPieces::IsOpenTo(const std::string& person, std::string_view name) const {
  const Entry* const entry = Find(name);
  if (entry == nullptr) return false;
  if (senders_.contains({entry->serial, person})) return true;
  const auto oldest = holders_.lower_bound({entry->serial, 0});
  for (auto holder = holders_.lower_bound({entry->serial + 1, 0}); holder != oldest;) {
    const Held& held = holds_.at((--holder)->second);
    const Batch* const batch = batches_.Find(held.batch);
    const bool has_owner = batch != nullptr && !batch->owner.empty();
    if ((has_owner ? batch->owner : held.sender) == person || batches_.IsShared(held.batch))
      return true;
  }
  return false;
}

void HeldPieces::OnSentBy(const std::string& person, std::string_view name) {
  senders_.emplace(Find(name)->serial, person);
}

// Leaves out the holds of snapshots.
std::vector<uint64_t> HeldPieces::RowsOf(uint32_t batch, uint64_t task) const {
  std::vector<uint64_t> rows;
  std::for_each(keys_.lower_bound({batch, task, 0, 0}), keys_.lower_bound({batch, task + 1, 0, 0}),
                [&rows](const Key& key) { rows.push_back(std::get<3>(key)); });
  std::erase_if(rows, [this](uint64_t row) { return HoldIn(row).has_snapshot(); });
  return rows;
}

void HeldPieces::AddHold(uint64_t row, uint32_t batch, const pb::Hold& hold,
                         const std::string& sender, bool is_claim) {
  if (hold.is_delivered()) {  // R187
    for (const uint64_t earlier : RowsOf(batch, hold.task())) {
      const pb::Hold& has = holds_.at(earlier).hold;
      const bool is_of_task = has.is_task_known() || has.task() != 0;
      if (has.kind() == pb::Hold::RETURNED && !has.is_delivered() && is_of_task) {
        delivered_rows_.insert(earlier);
      }
    }
  } else if (hold.kind() == pb::Hold::RETURNED && !hold.has_snapshot()) {
    upload_rows_.insert(row);
  }
  holds_.emplace(row, Held{batch, hold, ++renewals_, sender, is_claim});
  keys_.emplace(batch, hold.task(), HashOfHold(hold), row);
  index_bytes_ += kHoldIndexBytes + hold.names().size();
  const bool is_returned = hold.kind() == pb::Hold::RETURNED;
  if (Batch* const owner = is_returned ? batches_.Make(batch) : nullptr)
    owner->has_files = owner->has_files || !hold.has_snapshot();
  if (!is_returned) input_rows_.insert(row);
  for (uint64_t i = 0; i < NamesOfHold(hold); ++i) {
    Entry& entry = pieces_[NameOf(PieceName(hold.names(), i))];
    if (entry.serial == 0) entry.serial = ++serials_;
    if (!is_claim) holders_.emplace(entry.serial, row);
    Count(entry, -1);
    ++entry.holds;
    if (hold.kind() == pb::Hold::COMMON) ++entry.common_holds;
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

// The hold of an attempt whose worker has died is not renewed, so it loses its protection.
void HeldPieces::ProtectUpload(uint32_t batch, const pb::Unsent& upload, Instant until) {
  if (upload.kind() != pb::Hold::RETURNED) return;
  const std::vector<uint64_t> rows = RowsOf(batch, upload.task());
  const auto newest =
      std::ranges::max_element(rows, {}, [this](uint64_t row) { return holds_.at(row).renewal; });
  if (newest != rows.end()) holds_.at(*newest).protected_until = until;
}

std::map<uint32_t, HeldPieces::Inputs> HeldPieces::NeededInputs() const {
  std::map<uint32_t, Inputs> inputs;
  std::map<uint32_t, std::unordered_set<const Entry*>> counted;
  for (const pb::Hold::Kind kind : {pb::Hold::COMMON, pb::Hold::OF_TASK}) {
    for (const uint64_t row : input_rows_) {
      const Held& held = holds_.at(row);
      if (held.hold.kind() != kind || NeedOf(held) != Need::kNeeded) continue;
      for (uint64_t i = 0; i < NamesOfHold(held.hold); ++i) {
        const Entry* const entry = Find(PieceName(held.hold.names(), i));
        if (!counted[held.batch].insert(entry).second) continue;
        inputs[held.batch].all += entry->bytes;
        if (kind == pb::Hold::COMMON) inputs[held.batch].common += entry->bytes;
      }
    }
  }
  return inputs;
}

uint64_t HeldPieces::InputBytesOf(uint32_t batch, uint64_t task) const {
  uint64_t bytes = 0;
  std::unordered_set<const Entry*> counted;
  for (const uint64_t row : RowsOf(batch, task)) {
    const pb::Hold& hold = holds_.at(row).hold;
    for (uint64_t i = 0; hold.kind() == pb::Hold::OF_TASK && i < NamesOfHold(hold); ++i) {
      const Entry* const entry = Find(PieceName(hold.names(), i));
      if (entry->common_holds == 0 && counted.insert(entry).second) bytes += entry->bytes;
    }
  }
  return bytes;
}

uint64_t HeldPieces::StoredPiecesOf(uint64_t row) const {
  const pb::Hold& hold = HoldIn(row);
  uint64_t stored = 0;
  for (uint64_t i = 0; i < NamesOfHold(hold); ++i)
    stored += Find(PieceName(hold.names(), i))->row != 0;
  return stored;
}

void HeldPieces::DropHolds(const std::vector<uint64_t>& rows, Outbox& outbox) {
  for (const uint64_t row : rows) DropHold(row);
  Forget(outbox);
}

void HeldPieces::DropClaim(uint32_t batch, const pb::Hold& hold, const std::string& person,
                           Outbox& outbox) {
  if (const uint64_t row = RowOf(batch, hold, person, true); row != 0) DropHolds({row}, outbox);
}

void HeldPieces::DropBatch(uint32_t batch, Outbox& outbox) {
  for (auto key = keys_.lower_bound({batch, 0, 0, 0});
       key != keys_.end() && std::get<0>(*key) == batch;
       key = keys_.lower_bound({batch, 0, 0, 0})) {
    DropHold(std::get<3>(*key));
  }
  Forget(outbox);
  if (batches_.Find(batch)->file_bytes > 0) FindOwners();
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

void HeldPieces::Evict(Need need, Instant now, absl::FunctionRef<bool()> is_enough,
                       Outbox& outbox) {
  if (need == Need::kDelivered) {
    while (!delivered_rows_.empty() && !is_enough()) DropHold(*delivered_rows_.begin());
  } else if (need == Need::kUnfinished) {
    EvictUnfinished(now, is_enough);
  } else {
    if (need == Need::kRetry) Evict(Need::kCache, now, is_enough, outbox);
    for (auto next = input_rows_.begin(); next != input_rows_.end() && !is_enough();) {
      const uint64_t row = *next++;
      if (NeedOf(holds_.at(row)) != need) continue;
      DropHold(row);
      next = input_rows_.upper_bound(row);
    }
  }
  Forget(outbox);
}

// No result refers to a hold that lacks pieces, and a sender that lives repeats it. R178, R188
void HeldPieces::EvictUnfinished(Instant now, absl::FunctionRef<bool()> is_enough) {
  for (uint64_t row = 0; upload_rows_.upper_bound(row) != upload_rows_.end() && !is_enough();) {
    row = *upload_rows_.upper_bound(row);
    const Held& held = holds_.at(row);
    const Batch* const batch = batches_.Find(held.batch);
    if (batch == nullptr) continue;
    const bool is_spared = now < held.protected_until;
    bool is_whole = true;
    bool frees_space = false;
    for (uint64_t i = 0; i < NamesOfHold(held.hold); ++i) {
      const std::string_view name = PieceName(held.hold.names(), i);
      const Entry* const entry = Find(name);
      is_whole = is_whole && entry->row != 0;
      frees_space = frees_space || (entry->row != 0 && entry->holds == 1);
    }
    const uint64_t task = held.hold.task();
    const bool may_have_result = !held.hold.is_task_known() || batch->fold.IsTerminal(task);
    if (batch->fold.ok().Test(task) || (is_whole && may_have_result)) {
      upload_rows_.erase(row);
    } else if (batch->fold.closed() || (!is_whole && frees_space && !is_spared)) {
      DropHold(row);
    }
  }
}

void HeldPieces::DropDelivered(const pb::StoreRequest& request, Outbox& outbox) {
  for (const pb::Hold& hold : request.holds()) {
    for (const uint64_t row : RowsOf(request.batch(), hold.task())) {
      if (delivered_rows_.contains(row)) DropHold(row);
    }
  }
  Forget(outbox);
}

void HeldPieces::DropInputs(const pb::StoreRequest& request, const std::string* sender,
                            Outbox& outbox) {
  for (const pb::Hold& hold : request.dropped()) {
    for (const uint64_t row : RowsOf(request.batch(), hold.task())) {
      const Held& held = holds_.at(row);
      if (held.hold.kind() == hold.kind() && (sender == nullptr || held.sender == *sender))
        DropHold(row);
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
  return batch->MayBeRetried() ? Need::kRetry : Need::kCache;
}

void HeldPieces::DropHold(uint64_t row) {
  const Held held = std::move(holds_.extract(row).mapped());
  const pb::Hold& hold = held.hold;
  keys_.erase({held.batch, hold.task(), HashOfHold(hold), row});
  for (auto* rows : {&input_rows_, &delivered_rows_, &upload_rows_}) rows->erase(row);
  index_bytes_ -= kHoldIndexBytes + hold.names().size();
  dropped_holds_.push_back(row);
  for (uint64_t i = 0; i < NamesOfHold(hold); ++i) {
    const auto piece = pieces_.find(NameOf(PieceName(hold.names(), i)));
    Entry& entry = piece->second;
    holders_.erase({entry.serial, row});
    Count(entry, -1);
    if (hold.kind() != pb::Hold::RETURNED) --entry.input_holds;
    if (hold.kind() == pb::Hold::COMMON) --entry.common_holds;
    if (--entry.holds == entry.input_holds) entry.returned_by = 0;
    Count(entry, 1);
    if (entry.holds > 0) continue;
    senders_.erase(senders_.lower_bound({entry.serial, ""}),
                   senders_.lower_bound({entry.serial + 1, ""}));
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
