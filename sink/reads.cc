#include "sink/reads.h"

#include <algorithm>
#include <string>
#include <utility>

#include "lib/core/limits.h"
#include "sink/facts.h"

namespace fanmill {
namespace {

// What a task without a row of its own counts for, so that no reader waits for ever more of them.
constexpr uint64_t kContinuedBytes = 4;

// A slow link may need so long for a large answer.
constexpr Duration kAnswerArrivesWithin = Seconds(2);
constexpr uint64_t kLargeAnswerBytesMin = 64 << 10;

pb::TerminalRow* LastOf(pb::ReadReply& reply) {
  return reply.rows_size() == 0 ? nullptr : reply.mutable_rows(reply.rows_size() - 1);
}

std::optional<RangeSet> ChosenTasks(const pb::ReadRequest& request) {
  if (!request.has_tasks() && !request.only_ends()) return std::nullopt;
  RangeSet tasks;
  if (request.has_tasks()) {
    RangeSet::Unpack(request.tasks(), kTasksPerBatchMax, &tasks);
  } else {
    tasks.Add(0, kTasksPerBatchMax);
  }
  return tasks;
}

}  // namespace

bool Reads::Reader::Asks(const pb::ReadRequest& request) const {
  return request.request() == reply.request() && request.batch() == reply.batch() &&
         request.cursor() == cursor;
}

// Returns true if the request had its answer. It has probably crossed that answer, and its reader
// would ignore further rows. Otherwise, an empty answer makes the reader send a new request. R249
bool Reads::AnswerRepetition(PeerId from, const pb::ReadRequest& request, const Scene& scene) {
  const auto found = places_.find(from.id);
  if (found == places_.end() || request.only_ends()) return false;
  const Place& place = found->second;
  if (!place.is_answered || place.batch != request.batch() || place.request != request.request())
    return false;
  Reader reader;
  reader.connection = from.id;
  reader.reply.set_batch(request.batch());
  reader.reply.set_request(request.request());
  reader.reply.set_next(request.cursor());
  reader.reply.set_more(true);
  Send(reader, scene);
  return true;
}

// Each copy of an answer would delay the next one, whose request is then repeated more often.
bool Reads::IsAnswerUnderWay(PeerId from, const pb::ReadRequest& request, Instant now) const {
  const auto found = places_.find(from.id);
  if (found == places_.end() || request.only_ends()) return false;
  const Place& place = found->second;
  return now < place.under_way_until && place.batch == request.batch() &&
         place.request == request.request() && request.cursor() < place.next;
}

void Reads::Ask(PeerId from, const Wire& wire, const Scene& scene) {
  const pb::ReadRequest& request = wire.envelope->read_request();
  if (wire.envelope->takes_slices() && AnswerRepetition(from, request, scene)) return;
  if (IsAnswerUnderWay(from, request, scene.now)) return scene.Count("R79");
  const Sender sender = Sender::Of(wire);
  if (!request.only_ends()) Remember(from, sender, request, scene.now);
  if (const auto found = readers_.find(from.id);
      found != readers_.end() && found->second.Asks(request)) {
    scene.Count("R79");
    found->second.asked = scene.now;
    return;
  }
  Reader reader;
  reader.connection = from.id;
  reader.sender = sender;
  reader.stamp = wire.envelope->stamp();
  reader.cursor = request.cursor();
  reader.tasks = ChosenTasks(request);
  if (reader.tasks.has_value()) scene.Count("R161");
  Batch* const batch = scene.batches.Find(request.batch());
  reader.wants_release = !reader.tasks.has_value() && request.release();
  reader.releases = !reader.tasks.has_value() && batch != nullptr && sender.MayChange(*batch) &&
                    Release(from, request, scene);
  if (reader.releases) batch->has_only_reader = true;
  reader.all_attempts = request.all_attempts() && request.has_tasks();
  reader.only_ends = request.only_ends();
  reader.only_failed = request.failed();
  reader.asked = scene.now;
  reader.bytes_max = request.max_bytes() == 0 ? limits_.reply_bytes
                                              : std::min(request.max_bytes(), limits_.reply_bytes);
  const uint64_t wait_max = static_cast<uint64_t>(limits_.wait.count());
  const auto wait = Micros(static_cast<int64_t>(std::min(request.wait_us(), wait_max)));
  reader.deadline = scene.now + wait;
  reader.at = Cursor::Unpack(request.cursor());
  if (reader.at.sequence == 0) reader.at = {1, 0};  // from the start
  const bool of_another = request.epoch() != 0 && request.epoch() != scene.self.epoch;
  const Cursor end{(of_another ? recovered_ : scene.durable) + 1, 0};
  reader.is_lost = reader.at.Pack() > end.Pack();
  reader.mark = of_another ? request.mark() : 0;
  if (batch != nullptr && request.used() != 0 && !reader.is_lost && sender.Owns(*batch)) {  // R189
    const uint64_t below = std::min(Cursor::Unpack(request.used()).sequence, reader.at.sequence);
    batch->used_below = std::max(batch->used_below, below);
    batch->used_at = scene.now;
    batch->received_below = reader.at.sequence;
    batch->awaits_below = request.awaits_below();
  }
  reader.reply.set_batch(request.batch());
  reader.reply.set_request(request.request());
  if (readers_.size() >= limits_.readers && !readers_.contains(from.id)) {
    if (reader.only_ends) {  // It needs no place among the readers unless it waits.
      reader.deadline = scene.now;
      Continue(reader, scene);
      return;
    }
    scene.Count("reader_refused");
    return Answer(reader, scene);
  }
  Reader& kept = readers_[from.id] = std::move(reader);
  if (Continue(kept, scene)) readers_.erase(from.id);
}

// At the limit, in the place of the client that has asked nothing for the longest time.
void Reads::Remember(PeerId from, const Sender& sender, const pb::ReadRequest& request,
                     Instant now) {
  if (places_.size() >= limits_.clients && !places_.contains(from.id)) {
    places_.erase(std::ranges::min_element(places_, {},
                                           [](const auto& entry) { return entry.second.asked; }));
  }
  // A reader of chosen tasks may never ask again, so no sweep waits for it. R189
  const uint64_t needs_from = request.has_tasks() ? UINT64_MAX : request.cursor();
  places_[from.id] = {request.batch(), request.request(), needs_from, request.cursor(), now,
                      sender};
}

absl::btree_set<uint32_t> Reads::BeingRead(const Scene& scene) {
  absl::btree_set<uint32_t> batches;
  const bool checks = scene.now >= check_at_;
  for (const auto& [connection, place] : places_) {
    batches.insert(place.batch);
    const bool is_quiet = scene.now - place.asked >= limits_.check_every;
    if (!checks || !is_quiet || readers_.contains(connection)) continue;
    // The client has this answer already. If it is gone, the message is undeliverable.
    pb::Envelope envelope = NewEnvelope(scene.self);
    pb::ReadReply& reply = *envelope.mutable_read_reply();
    reply.set_batch(place.batch);
    reply.set_request(place.request);
    reply.set_next(place.next);
    scene.outbox.Send(PeerId{Channel::kFacts, connection}, std::move(envelope));
  }
  for (const auto& [answer, has_waited] : last_answers_) batches.insert(answer.second);
  if (checks && !places_.empty()) check_at_ = scene.now + limits_.check_every;
  return batches;
}

std::vector<uint32_t> Reads::TakeRead(const Conversations& conversations) {  // R68
  std::vector<uint32_t> numbers;
  absl::erase_if(last_answers_, [&](auto& entry) {
    auto& [answer, has_waited] = entry;
    const Outflow* const flow = conversations.FlowTo({Channel::kFacts, answer.first});
    if (flow != nullptr && flow->HasUnsent()) {
      has_waited = true;
      return false;
    }
    const bool is_cut_off = has_waited && flow == nullptr;
    if (!is_cut_off) numbers.push_back(answer.second);
    return true;
  });
  return numbers;
}

void Reads::OnUndeliverable(const Undeliverable& undeliverable) {
  readers_.erase(undeliverable.to.id);
  if (undeliverable.unreachable) places_.erase(undeliverable.to.id);
}

// R105. Whether this is the one who releases, now or another time.
bool Reads::Release(PeerId from, const pb::ReadRequest& request, const Scene& scene) {
  if (!request.release() && !releases_.contains(request.batch())) return false;
  Releases& releases = ReleasesFor(request.batch());
  if (request.release()) releases.BelongTo(from.id);
  if (!releases.BelongsTo(from.id)) return false;
  releases.AskedFrom(request.cursor());
  if (!request.release()) return true;
  SpentRows& spent = spent_.try_emplace(request.batch(), SpentRows{request.batch()}).first->second;
  const size_t before = spent.rows.size();
  releases.TakeSpent(spent);
  if (spent.rows.size() == before) return true;
  scene.Count("R105");
  scene.Count("released_rows", spent.rows.size() - before);
  return true;
}

std::vector<SpentRows> Reads::TakeSpent(absl::FunctionRef<uint64_t(uint32_t batch)> rows_min) {
  std::vector<SpentRows> taken;
  for (auto& [batch, spent] : spent_) {
    if (spent.rows.empty()) continue;
    if (spent.rows.size() < rows_min(batch) && spent.bytes < kSpentBytesMax) continue;
    taken.push_back(std::exchange(spent, {batch}));
  }
  return taken;
}

uint64_t Reads::FirstRowInUse(const Batch& batch) const {
  uint64_t first = UINT64_MAX;
  for (const auto& [connection, place] : places_) {
    if (place.batch != batch.fold.batch() || !place.sender.MayChange(batch)) continue;
    first = std::min(first, Cursor::Unpack(place.cursor).sequence);
  }
  return first;
}

Releases& Reads::ReleasesFor(uint32_t batch) {
  return releases_.try_emplace(batch, limits_.kept_bytes).first->second;
}

Releases* Reads::ReleasesOf(const Reader& reader) {
  if (!reader.releases) return nullptr;
  Releases& releases = ReleasesFor(reader.reply.batch());
  releases.BelongTo(reader.connection);  // it may have asked before the batch was known
  return &releases;
}

void Reads::Advance(const Scene& scene) {
  ForgetSilent(scene);
  for (auto at = readers_.begin(); at != readers_.end();) {
    at = Continue(at->second, scene) ? readers_.erase(at) : std::next(at);
  }
}

// R79
void Reads::ForgetSilent(const Scene& scene) {
  const size_t gone = absl::erase_if(readers_, [&](const auto& entry) {
    return scene.now - entry.second.asked >= limits_.silence;
  });
  if (gone > 0) scene.Count("reader_gone", gone);
}

// True when the reader got its answer.
bool Reads::Continue(Reader& reader, const Scene& scene) {
  if (reader.token != 0) return false;
  Batch* batch = scene.batches.Find(reader.reply.batch());
  // Only the stamp shows whether the reader has lost its place or its whole batch. R215
  if (batch == nullptr || (reader.is_lost && reader.stamp != 0 && !batch->IsNamed())) {
    const bool may_come = reader.reply.batch() != 0;
    if (may_come && scene.now < reader.deadline) return false;
    return Refuse(reader, pb::UNKNOWN_BATCH, scene);
  }
  if (StampsDiffer(reader.stamp, batch->fold.stamp())) {  // The batch has come meanwhile. R215
    places_.erase(reader.connection);
    scene.outbox.Send(PeerId{Channel::kFacts, reader.connection},
                      LostBatchReply(scene.self, reader.reply.batch(), reader.stamp));
    return true;
  }
  if (batch->forgotten()) return Refuse(reader, pb::DELETED, scene);  // R68
  if (reader.only_ends) {
    reader.reply.set_is_read(batch->IsRead());  // R109
    AnswerWithEnds(reader, batch->fold, scene);
    return true;
  }
  if (!reader.sender.MayRead(*batch, scene.batches)) {  // R296
    if (!batch->owner.empty() || batch->fold.closed()) return Refuse(reader, pb::NOT_SHARED, scene);
    // The ventilator has yet to name the owner.
    return scene.now >= reader.deadline && Refuse(reader, pb::UNKNOWN_BATCH, scene);
  }
  if (reader.is_lost) return Refuse(reader, pb::CURSOR_LOST, scene);  // R110
  // The batch or its owner may have become known since the request.
  reader.releases = reader.releases || (reader.wants_release && reader.sender.MayChange(*batch));
  const auto released = releases_.find(reader.reply.batch());
  if (released != releases_.end() && reader.at.sequence <= released->second.gone() &&
      !reader.releases) {  // R105
    return Refuse(reader, pb::RELEASED, scene);
  }
  const BatchFold& fold = batch->fold;
  const Turn turn = Render(reader, *batch, scene);
  if (turn == Turn::kFetching) return false;
  if (reader.mark != 0) return Refuse(reader, pb::CURSOR_LOST, scene);  // R110
  if (turn == Turn::kWaiting) {
    if (fold.closed()) {
      *reader.reply.mutable_closed() = fold.Closed();
      const bool has_all = !reader.only_failed && !reader.tasks.has_value();
      if (has_all && reader.sender.Owns(*batch))  // R230
        last_answers_.insert({{reader.connection, fold.batch()}, false});
    } else if (reader.reply.rows_size() == 0 && scene.now < reader.deadline) {
      return false;
    }
  }
  reader.reply.set_has_gaps(batch->released_row != 0 && !reader.releases);
  reader.reply.set_lacks_room(scene.now < batch->upload_waits_until);
  reader.reply.set_more(turn == Turn::kFull);
  Answer(reader, scene);
  return true;
}

Reads::Turn Reads::Render(Reader& reader, const Batch& batch, const Scene& scene) {
  const BatchFold& fold = batch.fold;
  const uint64_t last = reader.all_attempts ? batch.end_rows.last_row() : fold.last_terminal_row();
  while (reader.bytes < reader.bytes_max && reader.passed < limits_.passed_bytes) {
    if (reader.at.sequence > last) return Turn::kWaiting;
    if (reader.page.empty()) {
      if (reader.page_end > reader.at.sequence) reader.at = {reader.page_end, 0};
      if (reader.tasks.has_value()) {
        const uint64_t next =
            batch.end_rows.NextRow(reader.at.sequence, *reader.tasks).value_or(last + 1);
        if (next > reader.at.sequence) reader.at = {next, 0};
      }
      if (reader.at.sequence > last) return Turn::kWaiting;
      Fetch(reader, reader.at.sequence, 0, scene);
      return Turn::kFetching;
    }
    const OpenRow& row = reader.page.front();
    if (row.row.sequence != reader.at.sequence) reader.at = {row.row.sequence, 0};
    if (!RenderRow(reader, row, fold, scene)) {
      return reader.token != 0 ? Turn::kFetching : Turn::kFull;
    }
    if (Releases* releases = ReleasesOf(reader)) releases->Passed(row.row, fold);
    reader.passed += row.row.bytes;
    reader.at = {row.row.sequence + 1, 0};
    reader.page.pop_front();
  }
  return reader.at.sequence > last ? Turn::kWaiting : Turn::kFull;
}

// True when the row is through.
bool Reads::RenderRow(Reader& reader, const OpenRow& row, const BatchFold& fold,
                      const Scene& scene) {
  // The end of a task that failed is a record, the end of another one is in its results.
  const bool passes = reader.only_failed && row.row.record == nullptr;
  const auto items_of = reader.all_attempts ? AttemptsOf : ItemsOf;
  const std::vector<RowItem> items = passes ? std::vector<RowItem>() : items_of(row.row, fold);
  if (reader.mark != 0) {
    const uint64_t at = reader.at.item;
    if (at >= items.size() || MarkOf(items[at], row.row) != reader.mark) return false;
    reader.mark = 0;
  }
  for (; reader.at.item < items.size(); ++reader.at.item) {
    const RowItem& item = items[reader.at.item];
    if (reader.bytes >= reader.bytes_max) {
      if (reader.at.item > 0) reader.reply.set_mark(MarkOf(item, row.row));
      return false;
    }
    if (reader.tasks.has_value() && !reader.tasks->Contains(item.task)) continue;
    if (pb::TerminalRow* last = LastOf(reader.reply); last && Continues(*last, item, row)) {
      if (reader.tasks.has_value()) reader.tasks->Remove(item.task);
      last->set_more(last->more() + 1);
      reader.bytes += kContinuedBytes;
      continue;
    }
    const OpenRow* source = nullptr;
    if (item.source == row.row.sequence) {
      source = &row;
    } else if (item.source != 0 && item.source != reader.source_missing) {
      const bool at_hand =
          reader.source_row.has_value() && reader.source_row->row.sequence == item.source;
      if (!at_hand) {
        Fetch(reader, item.source, item.source, scene);
        return false;
      }
      source = &*reader.source_row;
    }
    if (item.stream == 0 && item.source != 0 && source == nullptr &&
        scene.batches.Find(fold.batch())->released_row != 0) {
      // A lost part tells the reader that the outputs of this failure are gone. R189
      *reader.reply.add_rows() = RenderItem({item.task, 1, item.source, 0}, row.row, nullptr);
    }
    pb::TerminalRow rendered = RenderItem(item, row.row, source);
    reader.bytes += rendered.ByteSizeLong() + 4;
    *reader.reply.add_rows() = std::move(rendered);
    if (item.stream == 0) {
      if (reader.tasks.has_value() && !reader.all_attempts) reader.tasks->Remove(item.task);
    } else if (Releases* releases = ReleasesOf(reader)) {
      releases->PartUsed(item.source, source == nullptr ? 0 : source->row.bytes);
    }
  }
  return true;
}

void Reads::Fetch(Reader& reader, uint64_t from, uint64_t source, const Scene& scene) {
  reader.token = ++last_token_;
  reader.source = source;
  scene.outbox.Send(PeerId{Channel::kJournal}, JournalRead{reader.token, reader.reply.batch(), from,
                                                           source == 0 ? limits_.page_bytes : 1});
}

void Reads::OnRows(const JournalRows& rows, const Scene& scene) {
  const auto asked = std::find_if(readers_.begin(), readers_.end(), [&](const auto& entry) {
    return entry.second.token == rows.token;
  });
  if (asked == readers_.end()) return;  // its reader asked something else meanwhile
  Reader& reader = asked->second;
  reader.token = 0;
  if (reader.source != 0) {
    TakeSource(reader, rows, scene);
  } else {
    TakePage(reader, rows, scene);
  }
  if (Continue(reader, scene)) readers_.erase(asked);
}

void Reads::TakePage(Reader& reader, const JournalRows& rows, const Scene& scene) {
  for (const JournalRow& row : rows.rows) {
    if (row.sequence < reader.at.sequence || row.sequence > scene.durable) continue;
    std::optional<LedgerRow> parsed = ParseRow(row, scene.now);
    if (parsed.has_value()) {
      reader.page.emplace_back(*std::move(parsed));
    } else {
      scene.Count("bad_row");
    }
  }
  reader.page_end = std::min(rows.next, scene.durable + 1);
  if (!rows.rows.empty() || reader.page_end > reader.at.sequence) return;
  // The journal has nothing where the fold knows of rows: better to go on than to ask for ever.
  scene.Count("journal_gap");
  reader.page_end = scene.durable + 1;
}

void Reads::TakeSource(Reader& reader, const JournalRows& rows, const Scene& scene) {
  for (const JournalRow& row : rows.rows) {
    if (row.sequence != reader.source) continue;
    std::optional<LedgerRow> parsed = ParseRow(row, scene.now);
    if (!parsed.has_value()) break;
    reader.source_row.emplace(*std::move(parsed));
    return;
  }
  scene.Count("journal_gap");
  reader.source_missing = reader.source;
}

// Returns true, as Continue does after an answer.
bool Reads::Refuse(Reader& reader, pb::ReadError kind, const Scene& scene) {
  reader.reply.clear_rows();
  // The name is left out for a single user, who owns, prunes and reads without a ticket.
  const Batch* const batch = scene.batches.Find(reader.reply.batch());
  const bool is_named =
      batch != nullptr &&
      (reader.sender.has_ticket || !reader.sender.Owns(*batch) || batch->pruned_by != batch->owner);
  reader.reply.set_error(
      kind == pb::NOT_SHARED
          ? NotSharedText(reader.sender.name, reader.reply.batch(), batch->owner)
          : ReadErrorText(kind, reader.reply.batch(), is_named ? batch->pruned_by : ""));
  if (batch != nullptr) reader.reply.set_pruned_by(batch->pruned_by);
  reader.reply.set_error_kind(kind);
  reader.reply.set_lost(kind == pb::CURSOR_LOST);
  Answer(reader, scene);
  return true;
}

void Reads::AnswerWithEnds(Reader& reader, const BatchFold& fold, const Scene& scene) const {
  *reader.reply.mutable_ends() =
      AnswerEnds(fold, reader.tasks.value_or(RangeSet()), reader.cursor, limits_.end_ranges);
  Send(reader, scene);
}

void Reads::Answer(Reader& reader, const Scene& scene) {
  reader.reply.set_next(reader.at.Pack());
  if (Releases* releases = ReleasesOf(reader)) releases->Answered(reader.at.Pack());
  if (reader.reply.has_closed() || !reader.reply.error().empty()) {
    places_.erase(reader.connection);
  } else if (const auto place = places_.find(reader.connection); place != places_.end()) {
    place->second.next = reader.reply.next();
    place->second.is_answered = true;
    if (reader.bytes >= kLargeAnswerBytesMin)
      place->second.under_way_until = scene.now + kAnswerArrivesWithin;
  }
  Send(reader, scene);
}

void Reads::Send(Reader& reader, const Scene& scene) {
  pb::Envelope envelope = NewEnvelope(scene.self);
  envelope.set_stamp(scene.batches.StampOf(reader.reply.batch()));
  *envelope.mutable_read_reply() = std::move(reader.reply);
  scene.outbox.Send(PeerId{Channel::kFacts, reader.connection}, std::move(envelope));
}

Instant Reads::NextDeadline() const {
  Instant next = kNever;
  for (const auto& [connection, reader] : readers_) {
    next = std::min(next, reader.asked + limits_.silence);
    if (reader.token == 0) next = std::min(next, reader.deadline);
  }
  return next;
}

}  // namespace fanmill
