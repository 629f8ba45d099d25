#include "sink/store.h"

#include <algorithm>
#include <utility>

#include "lib/files/content.h"

namespace fanmill {
namespace {

constexpr uint64_t kIndexPageBytes = 1 << 20;
// A put gets its reply before it is durable, unless so much waits for the disk. More would use
// memory, and delay the next result.
constexpr uint64_t kUndurableBytesMax = 8 << 20;
constexpr size_t kWaitingRequestsMax = 16384;  // of each kind; their senders repeat further ones
constexpr size_t kGetsAtOnceMax = 32;
// Room for 256 KiB of plain bytes in any number of pieces, with their names.
constexpr uint64_t kGetBytesMax = 3 * kPieceBytesMax;
constexpr uint64_t kIndexBytesMax = 64 << 20;  // Above it, the cache shrinks.
constexpr Duration kSearchPause = Millis(100);
constexpr Duration kSearchPausePerHold = Micros(2);
constexpr Duration kUploadSilenceMax = Seconds(10);

bool IsWanted(const HeldPieces::Entry* entry) { return entry != nullptr && entry->row == 0; }

bool ReportsDelivery(const pb::StoreRequest& request) {
  return request.is_delivered() || std::ranges::any_of(request.holds(), &pb::Hold::is_delivered);
}

// A worker reads for the owner of its batch, or a task could name the pieces of another owner. The
// download for an ended batch may still serve other batches on the host. R298
std::string PersonOfGet(const Sender& sender, const Batch* batch) {
  if (sender.is_person) return sender.name;
  return sender.is_worker && batch != nullptr && !batch->fold.closed() ? batch->owner : "";
}

bool IsAllowed(const Sender& sender, const pb::StoreRequest& request, const Batch* batch) {  // R230
  if (request.has_source()) return !sender.is_person;
  if (request.put().empty() && !request.get().empty()) return true;
  if (request.has_snapshots()) return !sender.is_person || request.snapshots().lineage().empty();
  if (std::ranges::any_of(request.holds(), &pb::Hold::has_snapshot)) return !sender.is_person;
  if (ReportsDelivery(request)) {
    if (batch == nullptr) return !sender.has_ticket;
    return sender.MayChange(*batch) && (request.release() || sender.Owns(*batch));
  }
  if (!sender.is_person) return !sender.has_ticket || request.dropped().empty();
  if (batch != nullptr && !batch->owner.empty()) return sender.Owns(*batch);
  // Inputs come before the start of their batch, when the sink does not know the owner yet.
  return std::ranges::count(request.holds(), pb::Hold::RETURNED, &pb::Hold::kind) == 0 &&
         (request.put().empty() ||
          (request.has_unsent() && request.unsent().kind() != pb::Hold::RETURNED));
}

}  // namespace

void Store::Load(uint64_t from, Outbox& outbox) {
  load_token_ = AskJournal(kStoreRecordRows, from, kIndexPageBytes, outbox);
}

bool Store::OnRows(const JournalRows& rows, const Scene& scene) {
  if (!is_loaded() && rows.token == load_token_) {
    OnIndex(rows, scene);
    return true;
  }
  const auto read = reads_.extract(rows.token);
  if (!read.empty()) OnPiece(read.mapped(), rows, scene);
  return !read.empty();
}

void Store::OnIndex(const JournalRows& rows, const Scene& scene) {
  Outbox& outbox = scene.outbox;
  for (const JournalRow& row : rows.rows) {
    pb::StoreRecord record;
    const std::string_view bytes = row.bytes.bytes;
    if (!record.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) record.Clear();
    if (record.has_held()) {
      held_.AddHold(row.sequence, record.batch(), record.held(), record.person(),
                    !record.person().empty());
      if (record.held().has_snapshot())
        loaded_snapshots_.emplace_back(row.sequence, record.batch());
    } else if (record.has_stored()) {
      held_.AddPiece(record.stored());
    } else {
      ++damaged_;
      outbox.Send(PeerId{Channel::kJournal}, JournalForget{kStoreRecordRows, {row.sequence}});
    }
  }
  if (!rows.rows.empty()) return Load(rows.rows.back().sequence + 1, outbox);
  load_token_ = 0;
  for (const auto& [row, number] : std::exchange(loaded_snapshots_, {})) {
    const pb::Hold hold = held_.HoldIn(row);
    const Batch* const batch = batches_.Find(number);
    // A crash may have cut a deletion short.
    if (batch == nullptr || batch->forgotten() ||
        (hold.completes() && !snapshots_.CanComplete(number, hold))) {
      held_.DropHolds({row}, outbox);
    } else {
      snapshots_.Add(row, number, hold, scene.now, outbox);
    }
  }
  held_.DropLeftovers(outbox);
  snapshots_.TidyClosed(outbox);
}

bool Store::Declines(PeerId from, const Wire& wire, const Scene& scene) const {
  const pb::StoreRequest& request = wire.envelope->store_request();
  const Batch* const batch = batches_.Find(request.batch());
  const Sender sender = Sender::Of(wire);
  // Until the sink knows the owner, a person gets the open pieces, and no snapshots. R296
  const bool is_private = ReadsFiles(request) && batch != nullptr &&
                          !sender.MayRead(*batch, batches_) &&
                          (!batch->owner.empty() || request.has_snapshots());
  if (!is_private && IsAllowed(sender, request, batch)) return false;
  pb::StoreReply reply;
  reply.set_request(request.request());
  if (is_private) {
    if (!batch->owner.empty())
      reply.set_error(NotSharedText(sender.name, request.batch(), batch->owner));
  } else if (!ReportsDelivery(request) && !(request.holds().empty() && request.put().empty())) {
    // Each reader reports its deliveries, so those get no error.
    reply.set_has_ended(true);
    reply.set_error(WhyNotOwner(wire, request.batch(), batch == nullptr ? "" : batch->owner));
  }
  Send({from, std::move(reply)}, scene);
  return true;
}

// The snapshots of a cancelled batch arrive after its end. R292
bool Store::TakesNoMore(const Batch* batch, const pb::StoreRequest& request) const {
  if (batch == nullptr || !batch->fold.closed()) return false;
  const bool is_of_snapshot = request.holds().empty()
                                  ? snapshots_.IsUploading(request.batch(), request.unsent().task())
                                  : request.holds(0).has_snapshot();
  return batch->forgotten() || !is_of_snapshot;
}

pb::Unsent Store::WantedBy(const pb::StoreRequest& request) const {
  pb::Unsent wanted;
  wanted.set_kind(pb::Hold::RETURNED);
  if (TakesNoMore(batches_.Find(request.batch()), request)) return wanted;
  for (const pb::Piece& piece : request.put()) {
    const HeldPieces::Entry* const entry = held_.Find(piece.name());
    if (!IsWanted(entry)) continue;
    // The piece has a StoredPiece too.
    wanted.set_bytes(wanted.bytes() + piece.ByteSizeLong() + 3 * kJournalRowBytes);
    if (entry->returned_by == 0) wanted.set_kind(pb::Hold::OF_TASK);
  }
  return wanted;
}

void Store::OnPut(const pb::StoreRequest& request, Instant now) {
  held_.ProtectUpload(request.batch(), request.unsent(), now + kUploadSilenceMax);
  snapshots_.OnPut(request.batch(), request.unsent().task(), now);
}

void Store::Ask(PeerId from, const Sender& sender, const pb::StoreRequest& request,
                pb::StoreReply room, const Scene& scene) {
  Reply reply{from, std::move(room)};
  reply.reply.set_request(request.request());
  Batch* const batch = batches_.Find(request.batch());
  if (!request.get().empty()) {
    if (batch != nullptr && fetched_at_.insert_or_assign(batch->fold.batch(), scene.now).second) {
      std::erase_if(fetched_at_,
                    [&](const auto& each) { return each.second <= scene.now - kReaderAsksWithin; });
    }
    if (batch != nullptr && sender.Owns(*batch)) batch->files_read_at = scene.now;
    snapshots_.OnGet(scene.now);
    if (waiting_gets_.size() >= kWaitingRequestsMax) return;
    waiting_gets_.push_back({std::move(reply), request.get(), PersonOfGet(sender, batch)});
    return StartGets(scene);
  }
  if (request.has_snapshots()) {
    scene.Count("R293");
    snapshots_.Answer(request.batch(), request.snapshots(), scene.now, reply.reply);
    if (!reply.reply.snapshots().empty()) reply.row = commit_.written();
  } else if (!request.dropped().empty()) {
    const bool may_drop_all = !sender.is_person || (batch != nullptr && sender.Owns(*batch));
    held_.DropInputs(request, may_drop_all ? nullptr : &sender.name, scene.outbox);
  } else if (request.is_delivered()) {
    if (batch != nullptr && batch->fold.closed() && !batch->forgotten() &&
        !std::exchange(batch->are_files_delivered, true)) {  // R180
      pb::LedgerRecord record;
      record.set_delivered(request.batch());
      commit_.WriteRecord(request.batch(), std::move(record), scene.now, scene.outbox);
    }
  } else if (std::ranges::any_of(request.holds(), &pb::Hold::is_delivered)) {  // R187
    const auto has_ended = [batch](const pb::Hold& hold) {
      return batch->fold.IsTerminal(hold.task());
    };
    if (batch != nullptr && !batch->forgotten() &&
        std::ranges::all_of(request.holds(), has_ended)) {
      Hold(sender, request, reply, scene);
      if (request.release()) held_.DropDelivered(request, scene.outbox);
    }
  } else if (TakesNoMore(batch, request)) {
    reply.reply.set_has_ended(true);
  } else if (!request.holds().empty()) {
    Hold(sender, request, reply, scene);
  } else if (reply.reply.no_room().empty()) {
    Put(sender, request, scene);
    if (commit_.held_bytes() > kUndurableBytesMax) reply.row = commit_.written();
  } else if (request.unsent().waited_us() > 0) {
    held_.ProtectUpload(request.batch(), request.unsent(), scene.now);
  }
  if (reply.row <= commit_.durable()) return Send(std::move(reply), scene);
  if (undurable_.size() < kWaitingRequestsMax) undurable_.push_back(std::move(reply));
}

// For a person, the store seems to lack each piece that is not open to that person. R298
bool Store::Lacks(const Sender& sender, std::string_view name) const {
  return IsWanted(held_.Find(name)) || (sender.is_person && !held_.IsOpenTo(sender.name, name));
}

bool Store::IsClaim(const Sender& sender, const pb::Hold& hold) const {
  for (size_t i = 0; sender.is_person && i < hold.names().size() / kPieceNameBytes; ++i) {
    if (!held_.IsOpenTo(sender.name, PieceName(hold.names(), i))) return true;
  }
  return false;
}

void Store::Hold(const Sender& sender, const pb::StoreRequest& request, Reply& reply,
                 const Scene& scene) {  // R178
  std::string& missing = *reply.reply.mutable_missing();
  for (const pb::Hold& hold : request.holds()) {
    if (hold.has_snapshot()) {
      scene.Count("R292");
      reply.reply.set_is_outdated(snapshots_.IsOutdated(request.batch(), hold) ||
                                  snapshots_.IsNeedless(request.batch(), hold));
      reply.reply.set_is_incomplete(hold.completes() &&
                                    !snapshots_.CanComplete(request.batch(), hold));
      if (reply.reply.is_outdated() || reply.reply.is_incomplete()) break;
    }
    const bool is_claim = IsClaim(sender, hold);
    if (is_claim) scene.Count("R298");
    if (!held_.Renew(request.batch(), hold, sender.name, is_claim)) {
      pb::StoreRecord record;
      record.set_batch(request.batch());
      *record.mutable_held() = hold;
      if (is_claim) record.set_person(sender.name);
      const uint64_t row =
          commit_.WriteBytes(kStoreRecordRows, record.SerializeAsString(), scene.outbox);
      held_.AddHold(row, request.batch(), hold, sender.name, is_claim);
      if (hold.has_snapshot()) snapshots_.Add(row, request.batch(), hold, scene.now, scene.outbox);
    }
    if (sender.is_person && !is_claim)
      held_.DropClaim(request.batch(), hold, sender.name, scene.outbox);
    for (size_t i = 0; i < hold.names().size() / kPieceNameBytes; ++i) {
      const std::string_view name = PieceName(hold.names(), i);
      if (Lacks(sender, name)) missing += name;
    }
  }
  if (missing.empty()) reply.row = commit_.written();
  if (held_.index_bytes() <= kIndexBytesMax) return;
  const auto is_enough = [this](uint64_t) { return held_.index_bytes() <= kIndexBytesMax / 2; };
  Evict(HeldPieces::Need::kCache, is_enough, scene);
}

void Store::Put(const Sender& sender, const pb::StoreRequest& request,
                const Scene& scene) {  // R179
  for (const pb::Piece& piece : request.put()) {
    if (held_.Find(piece.name()) == nullptr || !Lacks(sender, piece.name())) continue;
    if (sender.is_person) {  // R298
      if (has_own_name_ && !has_own_name_(piece)) continue;
      held_.OnSentBy(sender.name, piece.name());
    }
    if (!IsWanted(held_.Find(piece.name()))) continue;
    pb::StoreRecord record;
    pb::StoredPiece& stored = *record.mutable_stored();
    stored.set_name(piece.name());
    stored.set_bytes(piece.ByteSizeLong());
    stored.set_row(commit_.WriteBytes(kPieceRows, piece.SerializeAsString(), scene.outbox));
    commit_.WriteBytes(kStoreRecordRows, record.SerializeAsString(), scene.outbox);
    held_.AddPiece(stored);
  }
}

void Store::OnDurable(const Scene& scene) {
  snapshots_.TidyClosed(scene.outbox);
  for (; !undurable_.empty() && undurable_.front().row <= commit_.durable();
       undurable_.pop_front()) {
    Send(std::move(undurable_.front()), scene);
  }
}

void Store::StartGets(const Scene& scene) {  // R179
  for (; !waiting_gets_.empty() && gets_.size() < kGetsAtOnceMax; waiting_gets_.pop_front()) {
    Get& get = waiting_gets_.front();
    const uint64_t id = ++last_token_;
    uint64_t bytes = 0;
    for (int i = 0; i * kPieceNameBytes < get.names.size() && bytes < kGetBytesMax; ++i) {
      const std::string_view name = PieceName(get.names, i);
      get.reply.reply.add_pieces()->set_name(std::string(name));
      const HeldPieces::Entry* const entry = held_.Find(name);
      if (entry == nullptr || entry->row == 0) continue;
      if (!get.person.empty() && !held_.IsOpenTo(get.person, name)) continue;
      reads_.emplace(AskJournal(kPieceRows, entry->row, 1, scene.outbox), Read{id, i, entry->row});
      bytes += entry->bytes;
      ++get.unread;
    }
    if (get.unread == 0) {
      Send(std::move(get.reply), scene);
    } else {
      gets_.emplace(id, std::move(get));
    }
  }
}

void Store::OnPiece(const Read& read, const JournalRows& rows, const Scene& scene) {
  Get& get = gets_.at(read.get);
  pb::Piece& wanted = *get.reply.reply.mutable_pieces(read.piece);
  const bool has_row = !rows.rows.empty() && rows.rows.front().sequence == read.row;
  const std::string_view bytes = has_row ? rows.rows.front().bytes.bytes : "";
  pb::Piece piece;
  if (piece.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())) &&
      piece.name() == wanted.name()) {
    wanted = std::move(piece);
  } else if (const auto* entry = held_.Find(wanted.name()); entry && entry->row == read.row) {
    ++damaged_;
    held_.DropDamaged(wanted.name(), scene.outbox);  // The next upload brings it again.
  }
  if (--get.unread > 0) return;
  Send(std::move(get.reply), scene);
  gets_.erase(read.get);
  StartGets(scene);
}

void Store::Evict(HeldPieces::Need need, absl::FunctionRef<bool(uint64_t)> is_enough,
                  const Scene& scene) {
  if (!is_loaded() || scene.now < next_search_[need]) return;
  const uint64_t before = held_.bytes();
  const auto has_enough = [&] { return is_enough(before - held_.bytes()); };
  snapshots_.Evict(need, scene.now, has_enough, scene.outbox);
  held_.Evict(need, scene.now, has_enough, scene.outbox);
  const uint64_t freed = before - held_.bytes();
  if (!is_enough(freed) && held_.holds() > 0 && need != HeldPieces::Need::kDelivered) {
    const auto holds = static_cast<int64_t>(held_.holds());
    next_search_[need] = scene.now + kSearchPause + holds * kSearchPausePerHold;
  }
}

void Store::DropBatch(uint32_t batch, Outbox& outbox) {
  if (!is_loaded()) return;  // The end of Load drops it.
  snapshots_.DropBatch(batch, outbox);
  held_.DropBatch(batch, outbox);
}

uint64_t Store::AskJournal(uint32_t batch, uint64_t from, uint64_t bytes, Outbox& outbox) {
  outbox.Send(PeerId{Channel::kJournal}, JournalRead{++last_token_, batch, from, bytes});
  return last_token_;
}

void Store::Send(Reply reply, const Scene& scene) {
  pb::Envelope envelope = NewEnvelope(scene.self);
  *envelope.mutable_store_reply() = std::move(reply.reply);
  scene.outbox.Send(reply.to, std::move(envelope));
}

}  // namespace fanmill
