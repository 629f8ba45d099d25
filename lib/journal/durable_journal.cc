#include "lib/journal/durable_journal.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "lib/core/check.h"
#include "lib/journal/secret_files.h"
#include "lib/os/clock.h"

namespace fanmill {
namespace {

constexpr uint64_t kRecoveryPageBytes = 4 << 20;
// A full disk is tried again after this.
constexpr auto kFullPause = std::chrono::milliseconds(500);
constexpr auto kLookEvery = std::chrono::seconds(1);
// The file gets shorter only if no order has come for so long.
constexpr auto kCalm = std::chrono::milliseconds(20);
// A commit holds about so much, because the log takes as much space on the disk as its rows.
constexpr uint64_t kCommitBytesMax = 4 << 20;
// On a roomy disk, so many deleted bytes keep their space while orders keep coming.
constexpr uint64_t kUnfreedBytesMax = 2 * kSegmentBytesMax;
// Room is told again when it changed by this part of what was told.
constexpr uint64_t kRoomSteps = 64;
// A larger row is written by the thread in any case.
constexpr size_t kAtOnceBytesMax = 4096;
// So near the end a small row was written just now, and no disk is needed to read it.
constexpr uint64_t kAtOnceRowsMax = 64;
// A quicker disk does not wait for further orders.
constexpr Duration kSlowCommitMin = Millis(8);

// Returns how many of the orders share the next commit. It ends with a checkpoint.
size_t CountForCommit(absl::Span<const Message> orders) {
  size_t count = 0;
  for (uint64_t bytes = 0; count < orders.size() && bytes < kCommitBytesMax; ++count) {
    const auto* write = std::get_if<JournalWrite>(&orders[count]);
    if (write != nullptr) bytes += write->record.size() + write->frame.bytes.size();
    const auto* piece = std::get_if<JournalCheckpoint>(&orders[count]);
    if (piece != nullptr && piece->piece + 1 == piece->pieces) return count + 1;
  }
  return count;
}

bool NeedsCommit(const Message& order) {
  return std::holds_alternative<JournalWrite>(order) ||
         std::holds_alternative<JournalSecrets>(order) ||
         std::holds_alternative<JournalForget>(order);
}

bool DeletesChosenRows(const Message& order) {
  const auto* forget = std::get_if<JournalForget>(&order);
  return forget != nullptr && !forget->rows.empty();
}

}  // namespace

absl::StatusOr<std::unique_ptr<DurableJournal>> DurableJournal::Open(
    DurableJournalOptions options) {
  absl::StatusOr<RowStore> store =
      RowStore::Open(options.file, options.what, options.durability, options.alone);
  if (!store.ok()) return store.status();
  if (store->lost() > 0 && options.on_trouble) {
    options.on_trouble(absl::DataLossError(absl::StrCat(
        options.file, ": the last ",
        store->lost() == 1 ? "row is" : absl::StrCat(store->lost(), " rows are"),
        " missing, because ", options.file,
        "-wal was deleted or damaged. Their work is repeated where possible. Check the disk, "
        "unless these files were changed by hand or this machine has just crashed")));
  }
  return std::unique_ptr<DurableJournal>(new DurableJournal(std::move(options), *std::move(store)));
}

DurableJournal::DurableJournal(DurableJournalOptions options, RowStore store)
    : options_(std::move(options)),
      store_(std::move(store)),
      disk_(options_.file),
      not_at_hand_(store_.last()),
      event_(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {
  FANMILL_CHECK(event_.get() >= 0);
  CheckFiles(SIZE_MAX);
  thread_ = std::thread([this] { Serve(); });
}

DurableJournal::~DurableJournal() {
  {
    const std::lock_guard lock(mutex_);
    over_ = true;
  }
  changed_.notify_all();
  thread_.join();
}

bool DurableJournal::Deliver(Message message) {
  {
    const std::lock_guard lock(mutex_);
    if (rests_ && orders_.empty() && DoAtOnce(message)) return true;
    orders_.push_back(std::move(message));
  }
  changed_.notify_all();
  return false;
}

// In the place of the thread. Where that fails, it is tried again there.
bool DurableJournal::DoAtOnce(const Message& order) {
  std::optional<Message> answer;
  if (const auto* write = std::get_if<JournalWrite>(&order)) answer = WriteAtOnce(*write);
  if (const auto* read = std::get_if<JournalRead>(&order)) answer = ReadAtOnce(*read);
  if (!answer.has_value()) return false;
  answers_.push_back(*std::move(answer));
  return true;
}

std::optional<Message> DurableJournal::WriteAtOnce(const JournalWrite& write) {
  if (options_.durability != Durability::kOs) return std::nullopt;
  if (write.frame.bytes.size() + write.record.size() > kAtOnceBytesMax) return std::nullopt;
  if (!InTransaction([&] { return Write(write); }).ok()) return std::nullopt;
  return JournalDurable{store_.last()};
}

std::optional<Message> DurableJournal::ReadAtOnce(const JournalRead& read) {
  const bool recent = read.from > not_at_hand_ && read.from + kAtOnceRowsMax > store_.last();
  if (!recent) return std::nullopt;
  absl::StatusOr<RowStore::Page> page = store_.Read(read.batch, read.from, read.max_bytes);
  if (!page.ok() || page->damaged > 0) return std::nullopt;
  return RowsOf(read, *std::move(page));
}

void DurableJournal::Collect(std::vector<Message>& messages) {
  {
    const std::lock_guard lock(mutex_);
    eventfd_t count;
    if (std::exchange(told_, false)) eventfd_read(event_.get(), &count);
    for (Message& answer : std::exchange(answers_, {})) messages.push_back(std::move(answer));
    if (!awaits_taken_) return;
  }
  changed_.notify_all();
}

void DurableJournal::Put(Message answer, std::optional<JournalRoom> room) {
  const std::lock_guard lock(mutex_);
  answers_.push_back(std::move(answer));
  if (room.has_value()) answers_.push_back(*room);
  if (!std::exchange(told_, true)) eventfd_write(event_.get(), 1);
}

// Pages of a recovery are larger than what the node makes of them: one at a time.
void DurableJournal::AwaitTaken() {
  std::unique_lock lock(mutex_);
  awaits_taken_ = true;
  changed_.wait(lock,
                [this]() ABSL_NO_THREAD_SAFETY_ANALYSIS { return answers_.empty() || over_; });
  awaits_taken_ = false;
}

// There may be none when there are chores, or when it is time to look at the disk, which others
// fill and empty too. False: it is over.
bool DurableJournal::TakeOrders(std::vector<Message>& orders) {
  std::unique_lock lock(mutex_);
  const auto is_called = [this]()
                             ABSL_NO_THREAD_SAFETY_ANALYSIS { return !orders_.empty() || over_; };
  rests_ = !HasChores();
  changed_.wait_for(lock, PauseBeforeChores(), is_called);
  rests_ = false;
  orders = std::exchange(orders_, {});
  return !orders.empty() || !over_;
}

std::chrono::milliseconds DurableJournal::PauseBeforeChores() const {
  if (!HasChores() && !store_.can_shrink() && !store_.has_unfreed()) return kLookEvery;
  if (chores_rest_) return kFullPause;
  return HasChores() ? std::chrono::milliseconds(0) : kCalm;
}

// On a slow disk, an order that just misses a commit waits for long. So the commit waits for a
// short pause in the orders, and the reads that it cannot change go first.
void DurableJournal::Gather(std::vector<Message>& orders) {
  const Duration commit = std::min<Duration>(commit_time_.value_or(Duration{0}), 2 * kCalm);
  if (commit < kSlowCommitMin) return;
  const Instant end = Now() + commit / 4;
  for (std::vector<Message> come = std::exchange(orders, {}); !come.empty();) {
    for (Message& order : come) {
      if (!AnswerEarly(order, orders)) orders.push_back(std::move(order));
    }
    if (Now() >= end || CountForCommit(orders) < orders.size()) return;
    std::unique_lock lock(mutex_);
    changed_.wait_for(lock, commit / 16,
                      [this]() ABSL_NO_THREAD_SAFETY_ANALYSIS { return !orders_.empty(); });
    come = std::exchange(orders_, {});
  }
}

// Returns false unless the order is a read whose rows the earlier orders cannot change.
bool DurableJournal::AnswerEarly(const Message& order, absl::Span<const Message> earlier) {
  const auto* const read = std::get_if<JournalRead>(&order);
  if (read == nullptr || read->batch == 0 || read->from > store_.last()) return false;
  bool grows = false;
  for (const Message& each : earlier) {
    const auto* const forget = std::get_if<JournalForget>(&each);
    if (forget != nullptr && forget->batch == read->batch) return false;
    const auto* const write = std::get_if<JournalWrite>(&each);
    grows = grows || (write != nullptr && write->batch == read->batch);
  }
  absl::StatusOr<RowStore::Page> page = store_.Read(read->batch, read->from, read->max_bytes);
  if (!page.ok() || page->damaged > 0) return false;
  const bool is_full =
      page->next != 0 || (!page->rows.empty() && read->max_bytes < kJournalRowBytes);
  if (grows && !is_full) return false;
  Put(RowsOf(*read, *std::move(page)));
  return true;
}

void DurableJournal::Serve() {
  Recover();
  for (std::vector<Message> orders; TakeOrders(orders);) {
    if (std::ranges::any_of(orders, NeedsCommit)) Gather(orders);
    absl::Span<Message> left = absl::MakeSpan(orders);
    do {
      const size_t count = CountForCommit(left);
      if (!CarryOut(left.first(count))) return;
      left.remove_prefix(count);
    } while (!left.empty());
    if (orders.empty()) store_.FreeDropped();
    CheckFiles(JournalCheck::kSegmentsAtOnce);
  }
  store_.FreeDropped();
}

void DurableJournal::CheckFiles(size_t segments) {
  if (!options_.on_checked || Now() < check_due_) return;
  check_due_ = Now() + kLookEvery;
  options_.on_checked(check_.FindLoss(store_, segments));
}

// With one commit. Then it is time for a chore. False: it is over.
bool DurableJournal::CarryOut(absl::Span<Message> orders) {
  MakeSpace();
  // An earlier checkpoint may have to replace those rows. R189
  while (!pieces_.empty() && std::ranges::any_of(orders, DeletesChosenRows)) {
    if (!DoChore()) return false;
  }
  const uint64_t before = store_.last();
  const uint64_t bytes_before = store_.bytes();
  const Instant began = Now();
  if (!Apply(orders)) return false;
  if (store_.last() > before) {
    commit_time_ = std::min(Now() - began, commit_time_.value_or(Duration::max()));
    // The node stops counting durable rows as waiting, and would use their room a second time.
    const bool is_large = store_.bytes() > bytes_before + told_room_.bytes / kRoomSteps;
    Put(JournalDurable{store_.last()},
        is_large ? std::optional(told_room_ = Room()) : std::nullopt);
  }
  AnswerReads(orders);
  for (Message& order : orders) {
    if (auto* piece = std::get_if<JournalCheckpoint>(&order)) TakePiece(std::move(*piece));
    if (std::holds_alternative<JournalReadAll>(order) && !ReadAllNextTime()) return false;
  }
  if ((HasChores() || (orders.empty() && store_.can_shrink())) && !DoChore()) return false;
  TellRoom();
  return true;
}

void DurableJournal::TellDamage(uint64_t rows) {
  if (rows == 0) return;
  told_damage_ = true;
  Trouble(absl::DataLossError(
      absl::StrCat(options_.file, ": ignoring damaged rows (", rows,
                   "); their work is repeated where possible. Check the disk")));
}

void DurableJournal::Recover() {
  for (JournalSecrets& secrets : ReadJournalSecrets(options_.file)) Put(std::move(secrets));
  RecoverRows(RecoverCheckpoint() + 1);
  told_room_ = Room();
  Put(told_room_);
}

// Hands out the newest sound checkpoint; returns through which row. 0: there is none.
uint64_t DurableJournal::RecoverCheckpoint() {
  absl::StatusOr<std::vector<uint64_t>> list = store_.checkpoints().List();
  if (!list.ok()) return options_.on_failure(list.status()), 0;
  for (const uint64_t through : *list) {
    absl::StatusOr<CheckpointStore::State> state = store_.checkpoints().Check(through);
    if (!state.ok()) return options_.on_failure(state.status()), 0;
    if (*state == CheckpointStore::State::kSound && through <= store_.last()) {
      return HandCheckpoint(through) ? through : 0;
    }
    if (*state == CheckpointStore::State::kUnfinished) continue;
    Trouble(absl::DataLossError(
        absl::StrCat(options_.file, ": ignoring the checkpoint at row ", through,
                     ", which is damaged. The start takes longer, because it reads an older "
                     "checkpoint or all rows. Check the disk")));
  }
  return 0;
}

bool DurableJournal::HandCheckpoint(uint64_t through) {
  for (uint32_t number = 0, pieces = 1; number < pieces; ++number) {
    absl::StatusOr<JournalCheckpoint> piece = store_.checkpoints().Read(through, number);
    if (!piece.ok()) {
      options_.on_failure(piece.status());
      return false;
    }
    pieces = piece->pieces;
    Put(*std::move(piece));
    AwaitTaken();
  }
  return true;
}

void DurableJournal::RecoverRows(uint64_t from) {
  uint64_t damaged = 0;
  for (uint64_t next = from; next != 0;) {
    absl::StatusOr<RowStore::Page> page = store_.Read(0, next, kRecoveryPageBytes);
    if (!page.ok()) return options_.on_failure(page.status());
    damaged += page->damaged;
    next = page->next;
    if (next == 0) TellDamage(damaged);
    Put(JournalRecovered{std::move(page->rows), next == 0, store_.last(), store_.lost() > 0});
    AwaitTaken();
  }
}

// In one transaction. A full disk is waited for: none of it was reported as durable. False: it is
// over.
bool DurableJournal::Apply(absl::Span<const Message> orders) {
  if (std::ranges::none_of(orders, NeedsCommit)) return true;
  while (true) {
    meter_.Begin(Now());
    const absl::Status status = InTransaction([&] {
      absl::Status applied;
      for (const Message& order : orders) {
        if (applied.ok()) applied = Apply(order);
      }
      return applied;
    });
    meter_.End(Now());
    if (status.ok()) {
      told_full_ = chores_rest_ = false;
      return true;
    }
    if (!Retry(status)) return false;
  }
}

absl::Status DurableJournal::InTransaction(absl::FunctionRef<absl::Status()> act) {
  absl::Status status = store_.Begin();
  if (status.ok()) status = act();
  const bool is_roomy = told_room_.bytes > 8 * kUnfreedBytesMax;
  if (status.ok()) status = store_.Commit(is_roomy ? kUnfreedBytesMax : 0);
  if (!status.ok()) store_.Rollback();
  return status;
}

absl::Status DurableJournal::Apply(const Message& order) {
  if (const auto* write = std::get_if<JournalWrite>(&order)) return Write(*write);
  if (const auto* secrets = std::get_if<JournalSecrets>(&order)) {
    return WriteJournalSecrets(options_.file, *secrets, options_.durability == Durability::kFull);
  }
  if (const auto* forget = std::get_if<JournalForget>(&order)) {
    return store_.Forget(forget->batch, forget->rows, forget->bytes);
  }
  FANMILL_CHECK(std::holds_alternative<JournalRead>(order) ||
                    std::holds_alternative<JournalCheckpoint>(order) ||
                    std::holds_alternative<JournalReadAll>(order),
                "not a message for a journal");
  return absl::OkStatus();
}

absl::Status DurableJournal::Write(const JournalWrite& write) {
  FANMILL_CHECK(write.sequence == store_.last() + 1, "journal sequences must be contiguous");
  const bool is_frame = write.frame.owner != nullptr;
  const std::string_view bytes = is_frame ? write.frame.bytes : std::string_view(write.record);
  if (bytes.size() > kAtOnceBytesMax) not_at_hand_ = write.sequence;
  return store_.Write(write.sequence, write.batch, is_frame, bytes, write.is_private);
}

// One that comes while another is being written is let go: else a slow disk might finish none.
void DurableJournal::TakePiece(JournalCheckpoint piece) {
  if (piece.piece == 0) takes_pieces_ = pieces_.empty();
  if (takes_pieces_) pieces_.push_back(std::move(piece));
}

// Drops all checkpoints, those that are being written too. False: it is over.
bool DurableJournal::ReadAllNextTime() {
  pieces_.clear();
  takes_pieces_ = false;
  const absl::Status dropped = InTransaction([this] {
    absl::Status status = store_.checkpoints().DropAll();
    return status.ok() ? MendIndex() : status;
  });
  if (!dropped.ok()) options_.on_failure(dropped);
  return dropped.ok();
}

// Writes a piece of a checkpoint, or deletes some rows that are to be forgotten, or gives some of
// the file back to the disk. A full disk has no place for a checkpoint, and forgets later. False:
// it is over.
bool DurableJournal::DoChore() {
  meter_.Begin(Now());
  const absl::Status status = !HasChores() ? store_.Shrink() : InTransaction([this] {
    return pieces_.empty() ? store_.ForgetSome() : store_.checkpoints().Write(pieces_.front());
  });
  meter_.End(Now());
  chores_rest_ = !status.ok();
  if (status.ok()) {
    if (!pieces_.empty()) pieces_.pop_front();
    return true;
  }
  pieces_.clear();
  takes_pieces_ = false;
  if (absl::IsResourceExhausted(status)) return true;
  options_.on_failure(status);
  return false;
}

// The reported room includes rows that are still to be deleted. On a nearly full disk, they go
// before the next rows come: otherwise the file would grow until nothing can be deleted any more.
void DurableJournal::MakeSpace() {
  while (store_.forgets() &&
         disk_.Bytes(store_.bytes(), store_.CountFreeBytes()) < 2 * kCommitBytesMax &&
         InTransaction([this] { return store_.ForgetSome(); }).ok()) {
  }
}

// True: the disk was full, and it is time to try again.
bool DurableJournal::Retry(const absl::Status& why) {
  if (!absl::IsResourceExhausted(why)) {
    options_.on_failure(why);
    return false;
  }
  store_.FreeDropped(/*ignores_hold=*/true);
  disk_.OnFull(store_.bytes());
  if (!std::exchange(told_full_, true)) {
    Trouble(why);
    Put(told_room_ = JournalRoom{0});
  }
  std::unique_lock lock(mutex_);
  return !changed_.wait_for(lock, kFullPause,
                            [this]() ABSL_NO_THREAD_SAFETY_ANALYSIS { return over_; });
}

// Once: it reads all rows.
absl::Status DurableJournal::MendIndex() {
  return std::exchange(index_is_new_, true) ? absl::OkStatus() : store_.MendIndex();
}

// Damage may be that of the index alone: then the rows are found when they are looked for again.
absl::StatusOr<RowStore::Page> DurableJournal::ReadPage(const JournalRead& read) {
  absl::StatusOr<RowStore::Page> page = store_.Read(read.batch, read.from, read.max_bytes);
  const bool doubtful = page.ok() ? page->damaged > 0 : absl::IsDataLoss(page.status());
  if (!doubtful || index_is_new_) return page;
  const absl::Status mended = InTransaction([this] { return MendIndex(); });
  return mended.ok() ? store_.Read(read.batch, read.from, read.max_bytes) : page;
}

void DurableJournal::AnswerReads(absl::Span<const Message> orders) {
  for (const Message& order : orders) {
    const auto* read = std::get_if<JournalRead>(&order);
    if (read == nullptr) continue;
    absl::StatusOr<RowStore::Page> page = ReadPage(*read);
    if (!page.ok()) return options_.on_failure(page.status());
    if (!told_damage_) TellDamage(page->damaged);
    Put(RowsOf(*read, *std::move(page)));
  }
}

JournalRows DurableJournal::RowsOf(const JournalRead& read, RowStore::Page page) const {
  const uint64_t end = std::max(read.from, store_.last() + 1);
  return {read.token, std::move(page.rows), page.next == 0 ? end : page.next};
}

void DurableJournal::TellRoom() {
  const JournalRoom room = Room();
  const auto changed = [](uint64_t told, uint64_t is) {
    return (is > told ? is - told : told - is) > told / kRoomSteps;
  };
  if (changed(told_room_.bytes, room.bytes) || changed(told_room_.beyond, room.beyond)) {
    Put(told_room_ = room);
  }
}

JournalRoom DurableJournal::Room() {
  const uint64_t reusable = store_.CountFreeBytes() + store_.promised_bytes();
  const uint64_t free = disk_.Bytes(store_.bytes(), reusable);
  const uint64_t granted = options_.bytes_max - std::min(store_.bytes(), options_.bytes_max);
  const uint64_t bytes = std::min(granted, free);
  return {bytes, options_.goes_beyond ? free - bytes : 0};
}

}  // namespace fanmill
