#include "lib/journal/forgetting.h"

#include <algorithm>
#include <utility>

#include "lib/core/local.h"

namespace fanmill {
namespace {

// A slice: a commit that has to wait for it waits some milliseconds.
constexpr uint64_t kSliceRows = 1024;
constexpr uint64_t kSliceBytes = 4 << 20;

}  // namespace

const char* const Forgetting::kSql[] = {
    "SELECT batch, through, bytes FROM forgetting",
    "INSERT OR REPLACE INTO forgetting(batch, through, bytes) VALUES(?1, ?2, ?3)",
    "DELETE FROM forgetting WHERE batch = ?1",
    ("SELECT sequence, length(bytes) FROM rows "
     "WHERE batch = ?1 AND sequence <= ?2 ORDER BY sequence LIMIT ?3"),
    "DELETE FROM rows WHERE batch = ?1 AND sequence <= ?2",
};

const char* const Forgetting::kTable =
    "CREATE TABLE IF NOT EXISTS forgetting(batch INTEGER PRIMARY KEY, through INTEGER NOT NULL,"
    " bytes INTEGER NOT NULL);";

absl::StatusOr<Forgetting> Forgetting::Open(const Database& database) {
  Forgetting forgetting;
  for (const char* sql : kSql) forgetting.statements_.push_back(database.Prepare(sql));
  Statement& list = forgetting.statements_[kList];
  while (true) {
    const absl::StatusOr<bool> row = list.Step();
    if (!row.ok()) return row.status();
    if (!*row) return forgetting;
    const auto batch = static_cast<uint32_t>(list.Number(0));
    forgetting.wanted_[batch] = {list.Number(1), list.Number(2)};
  }
}

absl::Status Forgetting::Add(uint32_t batch, uint64_t through, uint64_t bytes) {
  Wanted wanted{through, bytes};
  if (const auto found = wanted_.find(batch); found != wanted_.end()) {
    wanted.through = std::max(wanted.through, found->second.through);
    wanted.bytes += found->second.bytes;
  }
  return Keep(batch, wanted);
}

absl::Status Forgetting::Keep(uint32_t batch, const Wanted& wanted) {
  wanted_[batch] = wanted;
  return statements_[kKeep].Bind(1, batch).Bind(2, wanted.through).Bind(3, wanted.bytes).Run();
}

bool Forgetting::Covers(uint32_t batch, uint64_t sequence) const {
  const auto found = wanted_.find(batch);
  return found != wanted_.end() && sequence <= found->second.through;
}

uint64_t Forgetting::promised_bytes() const {
  uint64_t bytes = 0;
  for (const auto& [batch, wanted] : wanted_) bytes += wanted.bytes;
  return bytes;
}

absl::StatusOr<Forgetting::Slice> Forgetting::Next() {
  const auto [batch, wanted] = *wanted_.begin();
  Statement& sizes = statements_[kSizes].Bind(1, batch).Bind(2, wanted.through).Bind(3, kSliceRows);
  Slice slice{batch};
  for (uint64_t rows = 0; rows < kSliceRows && slice.bytes < kSliceBytes; ++rows) {
    const absl::StatusOr<bool> row = sizes.Step();
    if (!row.ok()) return row.status();
    slice.last = !*row;
    if (slice.last) break;
    slice.through = sizes.Number(0);
    slice.bytes += sizes.Number(1) + kJournalRowBytes;
  }
  sizes.Reset();
  return slice;
}

absl::Status Forgetting::Delete(const Slice& slice, uint64_t freed) {
  absl::Status deleted = statements_[kDelete].Bind(1, slice.batch).Bind(2, slice.through).Run();
  if (!deleted.ok()) return deleted;
  if (slice.last) {
    wanted_.erase(slice.batch);
    return statements_[kDrop].Bind(1, slice.batch).Run();
  }
  const Wanted& wanted = wanted_.at(slice.batch);
  return Keep(slice.batch, {wanted.through, wanted.bytes - std::min(wanted.bytes, freed)});
}

}  // namespace fanmill
