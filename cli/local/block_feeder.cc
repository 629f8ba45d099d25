#include "cli/local/block_feeder.h"

#include "absl/strings/str_cat.h"
#include "lib/core/count_text.h"

namespace fanmill::cli {
namespace {

constexpr Duration kFeederInterruptedWithin = Millis(20);

}  // namespace

BlockFeeder::BlockFeeder(TaskSource source, std::string name, Earlier earlier)
    : source_(std::move(source)),
      name_(std::move(name)),
      earlier_(std::move(earlier.tasks)),
      takes_more_(earlier.takes_more),
      owed_end_(earlier_.size()),
      ended_(std::move(earlier.ended)) {
  while (owed_end_ > 0 && ended_.Contains(owed_end_ - 1)) --owed_end_;
}

absl::Status BlockFeeder::SkipEnded() {
  for (; next_ < earlier_.size(); ++next_) {
    const absl::StatusOr<bool> fetched = Fetch(absl::OkStatus);
    if (!fetched.ok() || !HasEnded(next_)) return fetched.status();
  }
  return absl::OkStatus();
}

absl::Status BlockFeeder::Feed(BlockShelf& shelf, client::BatchWriter& writer,
                               const std::function<bool()>& interrupted,
                               const TaskSource::OnTask& on_task) {
  // The shelf gets room only from tasks that the ventilator has, so none may wait in the writer.
  const auto flush = [&] {
    return interrupted() ? absl::CancelledError("interrupted") : writer.Flush();
  };
  for (; takes_more_ || OwesBlocks(); ++next_) {
    const absl::StatusOr<bool> fetched = Fetch(flush);
    if (!fetched.ok()) return fetched.status();
    if (!*fetched) return flush();  // Ctrl-C may have ended the input early.
    if (HasEnded(next_)) continue;
    if (absl::Status put = shelf.Put(block_.payload, block_.block, interrupted); !put.ok()) {
      return put;
    }
    if (HasEnded(next_)) shelf.Remove(block_.payload);  // It has ended without running again.
    if (next_ < writer.added()) continue;
    on_task(next_, block_);
    if (absl::Status added = writer.Add(block_.payload); !added.ok()) return added;
  }
  return absl::OkStatus();
}

void BlockFeeder::OnEnd(BlockShelf& shelf, uint64_t task, std::string_view payload) {
  if (task < earlier_.size()) {
    const std::lock_guard lock(mutex_);
    ended_.Add(task);
  }
  shelf.Remove(payload);
}

absl::StatusOr<bool> BlockFeeder::Fetch(const std::function<absl::Status()>& before_read) {
  const bool is_earlier = next_ < earlier_.size();
  const uint64_t number = is_earlier ? earlier_[next_].number : next_ + 1;
  while (blocks_read_ < number) {
    if (absl::Status may_read = before_read(); !may_read.ok()) return may_read;
    const absl::StatusOr<Got> got = source_.Next(kFeederInterruptedWithin, block_);
    if (!got.ok()) return got.status();
    if (*got == Got::kEnd) break;
    if (*got == Got::kOne) ++blocks_read_;
  }
  const bool is_there = blocks_read_ == number;
  if (!is_earlier || (is_there && block_.payload == earlier_[next_].payload)) return is_there;
  if (absl::Status may_read = before_read(); !may_read.ok()) return may_read;
  return Changed(is_there ? absl::StrCat("block ", number, " differs")
                          : absl::StrCat("it ends after ", CountText(blocks_read_, "block"),
                                         ", but the run had read ", earlier_.back().number));
}

bool BlockFeeder::HasEnded(uint64_t task) {
  const std::lock_guard lock(mutex_);
  return ended_.Contains(task);
}

absl::Status BlockFeeder::Changed(const std::string& how) const {
  return absl::InvalidArgumentError(
      absl::StrCat(name_, " has changed since this run started (", how,
                   "). Resume the run with its whole original input, or start a new run"));
}

}  // namespace fanmill::cli
