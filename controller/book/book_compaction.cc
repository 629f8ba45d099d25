#include "controller/book/book_compaction.h"

#include <algorithm>
#include <utility>

namespace fanmill::control {

void BookCompaction::WriteMember(Instant at, const Member& member, Outbox& outbox) {
  pb::BookRecord record;
  record.mutable_member()->set_role(member.role);
  record.mutable_member()->set_incarnation(member.incarnation);
  record.mutable_member()->set_left(member.left);
  record.mutable_member()->set_death(member.death);
  record.mutable_member()->set_silent(member.gone && !member.left);
  if (at != kNever) {
    record.mutable_member()->set_at_us(
        static_cast<uint64_t>(state_.clock.ToLoop(at).time_since_epoch().count()));
    record.mutable_member()->set_boot(state_.options.clock.boot);
    *record.mutable_member()->mutable_at() = state_.clock.MomentOf(at);
  }
  if (!member.left) *record.mutable_member()->mutable_hello() = member.hello;
  state_.book.Write(std::move(record), 0, outbox);
  NoteRow(member.role, member.incarnation, state_.book.last());
}

void BookCompaction::NoteRow(pb::Role role, uint64_t incarnation, uint64_t row) {
  member_rows_[{role, incarnation}].push_back(row);
}

// A batch that still lives names who served it and confirmed nothing, also after a restart: R92.
void BookCompaction::ForgetMembers(Outbox& outbox) {
  if (member_rows_.size() <= state_.members.Everybody().size()) return;
  std::vector<uint64_t> rows;
  for (auto entry = member_rows_.begin(); entry != member_rows_.end();) {
    const auto [role, incarnation] = entry->first;
    const bool needed =
        state_.members.Find(role, incarnation) != nullptr ||
        std::ranges::any_of(state_.batches, [incarnation = incarnation](const auto& batch) {
          return batch.second.served.contains(incarnation);
        });
    if (needed) {
      ++entry;
      continue;
    }
    state_.Count("members_forgotten");
    rows.insert(rows.end(), entry->second.begin(), entry->second.end());
    entry = member_rows_.erase(entry);
  }
  if (rows.empty()) return;
  WriteBygone(/*has_history=*/false, outbox);
  outbox.Send(PeerId{Channel::kJournal}, JournalForget{0, std::move(rows)});
}

void BookCompaction::ForgetReports(Outbox& outbox) {
  const std::vector<uint32_t> let_go = state_.reports.TakeLetGo(state_.history.weight());
  if (let_go.empty()) return;
  WriteJobs(let_go, outbox);
  WriteBygone(/*has_history=*/true, outbox);
  for (const uint32_t batch : let_go) {
    state_.Count("reports_forgotten");
    state_.submitters.erase(batch);
    outbox.Send(PeerId{Channel::kJournal}, JournalForget{batch});
  }
}

// R244
void BookCompaction::WriteJobs(const std::vector<uint32_t>& batches, Outbox& outbox) {
  for (const uint32_t batch : batches) {
    const PastJobs::Entry* job = state_.jobs.Find(batch);
    if (job == nullptr || job->has_row) continue;
    state_.Count("R244");
    pb::BookRecord record;
    record.mutable_bygone();
    *record.mutable_job() = job->Parse();
    state_.book.Write(std::move(record), 0, outbox);
    state_.jobs.NoteRow(batch, state_.book.last());
  }
  std::vector<uint64_t> rows = state_.jobs.Trim();
  if (!rows.empty()) outbox.Send(PeerId{Channel::kJournal}, JournalForget{0, std::move(rows)});
}

// In the place of the one before. It comes before anything is let go.
void BookCompaction::WriteBygone(bool has_history, Outbox& outbox) {
  pb::BookRecord record;
  pb::BygoneFact& bygone = *record.mutable_bygone();
  state_.reports.ends().Save(bygone);
  bygone.set_generation(state_.wishes.last_generation());
  bygone.set_last_number(state_.members.last_number());
  std::vector<uint64_t> replaced = std::exchange(bygone_rows_, {});
  if (has_history) {
    *record.mutable_history() = state_.history.Save();
    replaced.insert(replaced.begin(), history_rows_.begin(), history_rows_.end());
    history_rows_.clear();
  }
  state_.book.Write(std::move(record), 0, outbox);
  (has_history ? history_rows_ : bygone_rows_).push_back(state_.book.last());
  if (replaced.empty()) return;
  outbox.Send(PeerId{Channel::kJournal}, JournalForget{0, std::move(replaced)});
}

void BookCompaction::RecoverBygone(uint64_t row, const pb::BookRecord& record) {
  if (record.has_job()) {  // R244
    state_.jobs.Add(record.job());
    return state_.jobs.NoteRow(record.job().batch(), row);
  }
  const pb::BygoneFact& bygone = record.bygone();
  (record.has_history() ? history_rows_ : bygone_rows_).push_back(row);
  if (!state_.reports.ends().Load(bygone)) return state_.Count("bad_row");
  if (record.has_history()) {  // R235
    RangeSet covered;
    RangeSet::Unpack(bygone.ended(), UINT32_MAX, &covered);
    state_.history.Load(record.history(), covered);
  }
  state_.view.HearOf(state_.reports.ends().highest());
  state_.wishes.SawGeneration(bygone.generation());
  state_.members.SawNumber(bygone.last_number());
}

}  // namespace fanmill::control
