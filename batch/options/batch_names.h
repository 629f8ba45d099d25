// The words that name batches and tasks on a command line: 12, last, 12-20, 12.17 and 12.5-9,17.
// A number may have its stamp, as in 12@0123456789abcdef. It then names no other batch. R215
#ifndef FANMILL_BATCH_OPTIONS_BATCH_NAMES_H_
#define FANMILL_BATCH_OPTIONS_BATCH_NAMES_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "lib/client/cluster.h"
#include "lib/core/range_set.h"
#include "lib/core/task_numbers.h"
#include "lib/flags/command_spec.h"

namespace fanmill::cli {

// The forms that a command accepts besides a number and `last`.
struct NameForms {
  bool range = false;  // 12-20
  bool tasks = false;  // 12.5-9,17
};

// One word, as it was typed.
struct BatchName {
  uint32_t first = 0;  // 0: last
  uint32_t last = 0;
  bool is_range = false;
  uint64_t stamp = 0;               // 0: none
  std::optional<RangeSet> numbers;  // of the tasks, from 1
};

absl::StatusOr<BatchName> ParseBatchName(const std::string& word, NameForms forms);

// Returns true if the word is a number with its stamp, with or without tasks.
bool IsStampedName(const std::string& word);

// Returns the name that a command prints for its new batch. REQUIRES: the batch is sealed or
// halted.
std::string NameOfNewBatch(client::Cluster& cluster, uint32_t batch, bool is_stamped);
Option* AddStampedFlag(CommandSpec& command, bool& is_stamped);

// These add the positional BATCH. The parser refuses a word of another form.
Option* AddBatchName(CommandSpec& command, std::string& word, NameForms forms = {});
Option* AddBatchNames(CommandSpec& command, std::vector<std::string>& words, NameForms forms);
// Adds --others, with which a range includes the batches of other owners.
void AddOthersFlag(CommandSpec& command, bool& others);

// One batch, and the tasks of it that were named.
struct NamedBatch {
  uint32_t batch = 0;
  std::optional<RangeSet> numbers;  // from 1; none: the whole batch
  bool from_range = false;
  bool is_lost = false;  // The number may belong to another batch now.
};

// Asks the cluster only for a stamp and for `last`, which is the newest batch of this user.
absl::StatusOr<NamedBatch> FindBatch(client::Cluster& cluster, const std::string& word);

// A batch of an older client has no owner, and counts as the caller's with the cluster's key. A
// very old batch without a known owner does not.
bool IsOwnBatch(client::Cluster& cluster, const pb::BatchProgress& batch);
// Returns the escaped name, or "an unknown owner".
std::string OwnerText(const pb::BatchProgress& batch);
// Prints a notice if the batch has another owner. Returns an error only if the controller is
// silent, because the command itself reports a wrong number.
absl::Status NoticeOtherOwner(client::Cluster& cluster, uint32_t batch);

struct BatchChoice {
  bool others = false;      // a range includes the batches of other owners
  bool changes = false;     // prints a notice if a single number names the batch of another owner
  bool keeps_lost = false;  // a lost batch gets `is_lost`, and is no error
  bool needs_last = false;  // a range is not cut at the newest batch, but its last one must exist
};

// Returns the batches in the order of the words. A range stands for those of its batches for which
// `applies` returns true, and may be empty; a notice then reports that.
absl::StatusOr<std::vector<NamedBatch>> FindBatches(
    client::Cluster& cluster, const std::vector<std::string>& words, BatchChoice choice,
    absl::FunctionRef<bool(const client::BatchStatus&)> applies);

// Returns the numbers of the batch's tasks. It asks the ventilator only for a batch of `retry`.
absl::StatusOr<TaskNumbers> ReadTaskNumbers(client::Cluster& cluster,
                                            const pb::BatchProgress& batch);
// Returns the positions of the named tasks, or kNotFound if the batch lacks one of them.
absl::StatusOr<RangeSet> PositionsOf(const RangeSet& named, const pb::BatchProgress& batch,
                                     const TaskNumbers& numbers);

// Returns "5-9,17", cut after a few ranges.
std::string NumbersText(const RangeSet& numbers);

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_OPTIONS_BATCH_NAMES_H_
