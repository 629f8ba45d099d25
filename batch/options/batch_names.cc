#include "batch/options/batch_names.h"

#include <algorithm>
#include <charconv>
#include <map>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "batch/options/old_batches.h"
#include "lib/client/await.h"
#include "lib/client/batch_writer.h"
#include "lib/client/connection.h"
#include "lib/client/result_reader.h"
#include "lib/client/value_reader.h"
#include "lib/core/count_text.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/core/range_algebra.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

// The numbers from `first` through `last`.
struct NumberRange {
  uint64_t first = 0;
  uint64_t last = 0;
};

// Reads "5" or "5-9". Returns nothing for 0, a number above `most`, or a range that descends.
std::optional<NumberRange> ParseNumberRange(absl::string_view text, uint64_t most) {
  const auto read = [most](absl::string_view digits, uint64_t& number) {
    return digits.find_first_not_of("0123456789") == absl::string_view::npos &&
           absl::SimpleAtoi(digits, &number) && number >= 1 && number <= most;
  };
  const size_t dash = text.find('-');
  NumberRange range;
  if (!read(text.substr(0, dash), range.first)) return std::nullopt;
  range.last = range.first;
  if (dash != absl::string_view::npos && !read(text.substr(dash + 1), range.last)) {
    return std::nullopt;
  }
  return range.first <= range.last ? std::optional(range) : std::nullopt;
}

// Removes the stamp from the end of a number, and returns it. Returns 0 if there is no valid one.
uint64_t TakeStamp(std::string& word) {
  constexpr size_t kDigits = 16;
  const size_t at = word.find_first_not_of("0123456789");
  if (at == std::string::npos || word[at] != '@' || word.size() != at + 1 + kDigits) return 0;
  uint64_t stamp = 0;
  const char* const end = word.data() + word.size();
  if (std::from_chars(end - kDigits, end, stamp, 16).ptr != end || stamp == 0) return 0;
  word.resize(at);
  return stamp;
}

// Returns BatchIsLost unless the number still has the name's stamp, which later requests then
// carry. It asks without the stamp, because another word may name the batch that has the number
// now.
absl::Status AdoptStamp(client::Cluster& cluster, const BatchName& name) {
  if (name.stamp == 0) return absl::OkStatus();
  const uint32_t batch = name.first;
  client::KnownBatches& known = cluster.connection().known();
  absl::Status asked = client::StatusOfNew(cluster, batch).status();
  if (!asked.ok()) return absl::IsNotFound(asked) ? client::BatchIsLost(batch) : asked;
  if (known.StampOf(batch) == 0) {  // The sink keeps a stamp for longer than the controller. R159
    asked = client::ReadEnds(cluster, batch).status();
    if (!asked.ok() && !absl::IsNotFound(asked)) return asked;
  }
  if (StampsDiffer(known.StampOf(batch), name.stamp)) return client::BatchIsLost(batch);
  known.Learn(batch, name.stamp);
  known.LearnSeal(batch, {kTasksPerBatchMax});  // The name was printed after the seal.
  return absl::OkStatus();
}

std::string FormsText(NameForms forms) {
  return absl::StrCat(forms.range ? "; 12-20 is a range of batches" : "",
                      forms.tasks ? "; 12.5-9,17 names tasks of batch 12" : "");
}

Option* DescribeBatchName(Option* option, NameForms forms) {
  option->text = "number of a batch, or last for your newest one" + FormsText(forms);
  return option->ValueName("")->Check([forms](std::string& word) {
    return std::string(ParseBatchName(word, forms).status().message());
  });
}

// The batches that the controller lists. It is asked once, and only if a word needs the list.
class ListedBatches {
 public:
  explicit ListedBatches(client::Cluster& cluster) : cluster_(cluster) {}

  absl::StatusOr<uint32_t> Last() {
    if (absl::Status whole = RequireWholeList(); !whole.ok()) return whole;
    const absl::StatusOr<pb::CommandReply> reply = cluster_.LastStatus(client::OwnName(cluster_));
    if (!reply.ok()) return reply.status();
    uint32_t last = 0;
    for (const pb::BatchProgress& batch : reply->batches()) {
      if (batch.owner() == client::OwnName(cluster_)) last = std::max(last, batch.batch());
    }
    if (last != 0) return last;
    return absl::NotFoundError(absl::StrCat("the cluster lists no batch of ",
                                            client::OwnName(cluster_),
                                            "; to see all batches: fanmill list"));
  }

  absl::Status AddRange(const BatchName& range, BatchChoice choice,
                        absl::FunctionRef<bool(const client::BatchStatus&)> applies,
                        std::vector<NamedBatch>& found) {
    if (absl::Status read = Read(); !read.ok()) return read;
    const uint64_t last = std::min(range.last, batches_.empty() ? 0 : batches_.rbegin()->first);
    if (choice.needs_last && (last < range.last || !Find(range.last).has_value())) {
      return absl::NotFoundError(
          absl::StrCat("there is no batch ", range.last, "; to see all batches: fanmill list"));
    }
    const size_t before = found.size();
    const bool is_confined = choice.changes && cluster_.connection().HasTicket();
    uint64_t of_others = 0;
    uint64_t of_unknown = 0;
    uint64_t missing = uint64_t{range.last} - range.first + 1;
    for (uint64_t number = range.first; number <= last; ++number) {
      const std::optional<client::BatchStatus> batch = Find(static_cast<uint32_t>(number));
      if (!batch.has_value()) continue;
      --missing;
      if (!applies(*batch)) continue;
      const pb::BatchProgress& progress = batch->progress;
      const bool is_own =
          IsOwnBatch(cluster_, progress) || (progress.owner().empty() && !choice.changes);
      if (!is_own && !choice.others) {
        ++(progress.only_phase() && progress.owner().empty() ? of_unknown : of_others);
      } else if (!is_own &&
                 is_confined) {  // The commands ignore a server's refusal within a range.
        return absl::FailedPreconditionError(
            absl::StrCat("batch ", number, " belongs to ", OwnerText(progress),
                         ", so your ticket cannot change it; drop --others"));
      } else {
        found.push_back({progress.batch(), std::nullopt, true});
      }
    }
    const char* const advice = is_confined ? "" : "; --others includes them";
    const std::string text = absl::StrCat(range.first, "-", range.last);
    if (last < range.first) {
      return absl::NotFoundError(
          absl::StrCat("there is no batch in ", text, "; to see all batches: fanmill list"));
    }
    // A restore may have lost these batches, and they may have failed.
    if (missing > 0 && !choice.changes) {
      Say(absl::StrCat("skipping ", CountText(missing, "number"), " in ", text,
                       " without a batch"));
    }
    if (of_unknown > 0) {
      Say(absl::StrCat("skipping ", CountText(of_unknown, "old batch"), " in ", text,
                       " without a known owner", advice));
    }
    if (of_others > 0 && found.size() == before) {
      return absl::NotFoundError(
          absl::StrCat("the batches in ", text, " belong to other owners", advice));
    }
    if (of_others > 0) {
      Say(absl::StrCat("skipping ", of_others, of_others == 1 ? " batch" : " batches", " in ", text,
                       " of other owners", advice));
    } else if (found.size() == before) {
      Say(absl::StrCat("there is nothing to do for the batches in ", text));
    }
    return absl::OkStatus();
  }

 private:
  std::optional<client::BatchStatus> Find(uint32_t batch) const {
    if (const auto listed = batches_.find(batch); listed != batches_.end()) return listed->second;
    if (!old_.Contains(batch)) return std::nullopt;  // A restore skips numbers.
    return old_.StatusOf(batch);
  }

  // A restarted controller lacks batches and owners until the ventilator has reported them. It
  // denies that a batch exists only after that report.
  absl::Status RequireWholeList() {
    absl::Status probe = cluster_.Status(UINT32_MAX).status();
    if (absl::IsFailedPrecondition(probe)) {
      return absl::FailedPreconditionError(
          "the list of batches is incomplete, because no ventilator has reported yet; try again "
          "when one runs, or name the batch by its number");
    }
    return absl::IsNotFound(probe) ? absl::OkStatus() : probe;
  }

  absl::Status Read() {
    if (is_read_) return absl::OkStatus();
    if (absl::Status whole = RequireWholeList(); !whole.ok()) return whole;
    const absl::StatusOr<pb::CommandReply> reply = cluster_.Status();
    if (!reply.ok()) return reply.status();
    for (client::BatchStatus& batch : client::BatchesOf(*reply)) {
      const uint32_t number = batch.progress.batch();
      batches_.emplace(number, std::move(batch));
    }
    absl::StatusOr<OldBatches> old = OldBatches::Read(cluster_, *reply);
    if (!old.ok()) return old.status();
    old_ = *std::move(old);
    is_read_ = true;
    return absl::OkStatus();
  }

  client::Cluster& cluster_;
  bool is_read_ = false;
  std::map<uint32_t, client::BatchStatus> batches_;
  OldBatches old_;
};

}  // namespace

absl::Status NoticeOtherOwner(client::Cluster& cluster, uint32_t batch) {
  const absl::StatusOr<client::BatchStatus> status = cluster.StatusOf(batch);
  if (absl::IsUnavailable(status.status())) return status.status();
  if (status.ok() && !status->progress.owner().empty() && !IsOwnBatch(cluster, status->progress)) {
    Say(absl::StrCat("batch ", batch, " belongs to ", OwnerText(status->progress)));
  }
  return absl::OkStatus();
}

absl::StatusOr<BatchName> ParseBatchName(const std::string& word, NameForms forms) {
  const auto refuse = [&word](const std::string& why) {
    return absl::InvalidArgumentError(
        absl::StrCat("'", Printable(word, kTypedBytesShown), "' ", why));
  };
  const size_t dot = forms.tasks ? word.find('.') : std::string::npos;
  std::string batches(absl::StripAsciiWhitespace(word.substr(0, dot)));
  if (batches.starts_with('+')) batches.erase(0, 1);
  BatchName name;
  name.stamp = TakeStamp(batches);
  if (batches != "last") {
    const std::optional<NumberRange> range = ParseNumberRange(batches, UINT32_MAX);
    name.is_range = batches.find('-') != std::string::npos;
    if (range.has_value() && name.is_range && !forms.range) {
      return refuse("is a range, and this command takes one batch");
    }
    if (!range.has_value()) {
      return refuse(absl::StrCat("is not the number of a batch",
                                 forms.range && name.is_range ? ", or a range such as 12-20" : "",
                                 "; fanmill list shows the numbers"));
    }
    name.first = static_cast<uint32_t>(range->first);
    name.last = static_cast<uint32_t>(range->last);
  }
  if (dot == std::string::npos) return name;
  if (name.is_range) return refuse("names tasks of several batches; name them for each batch");
  RangeSet& numbers = name.numbers.emplace();
  for (const absl::string_view part : absl::StrSplit(word.c_str() + dot + 1, ',')) {
    const std::optional<NumberRange> range = ParseNumberRange(part, kTasksPerBatchMax);
    if (!range.has_value()) {
      return refuse("has no valid list of tasks; write it like 12.17 or 12.5-9,17, from task 1 on");
    }
    numbers.Add(range->first, range->last + 1);
  }
  return name;
}

bool IsStampedName(const std::string& word) {
  return ParseBatchName(word, {.tasks = true}).value_or(BatchName()).stamp != 0;
}

std::string NameOfNewBatch(client::Cluster& cluster, uint32_t batch, bool is_stamped) {
  if (!is_stamped) return absl::StrCat(batch);
  const uint64_t stamp = cluster.connection().known().StampOf(batch);
  return absl::StrCat(batch, "@", absl::Hex(stamp, absl::kZeroPad16));
}

Option* AddStampedFlag(CommandSpec& command, bool& is_stamped) {
  return command.AddFlag("--stamped", is_stamped,
                         "print NUMBER@STAMP instead of the number. As BATCH, that name selects no "
                         "other batch after a restore of the cluster's state");
}

Option* AddBatchName(CommandSpec& command, std::string& word, NameForms forms) {
  return DescribeBatchName(command.AddOption("BATCH", word, ""), forms);
}

Option* AddBatchNames(CommandSpec& command, std::vector<std::string>& words, NameForms forms) {
  return DescribeBatchName(command.AddOption("BATCH", words, ""), forms);
}

void AddOthersFlag(CommandSpec& command, bool& others) {
  command.AddFlag("--others", others, "a range of batches includes those of other owners")
      ->Group(kGeneralOptions);
}

absl::StatusOr<NamedBatch> FindBatch(client::Cluster& cluster, const std::string& word) {
  absl::StatusOr<BatchName> name = ParseBatchName(word, {.tasks = true});
  if (!name.ok()) return name.status();
  const absl::StatusOr<uint32_t> batch =
      name->first == 0 ? ListedBatches(cluster).Last() : name->first;
  if (!batch.ok()) return batch.status();
  if (absl::Status same = AdoptStamp(cluster, *name); !same.ok()) return same;
  return NamedBatch{*batch, std::move(name->numbers)};
}

bool IsOwnBatch(client::Cluster& cluster, const pb::BatchProgress& batch) {
  if (batch.owner().empty()) return !batch.only_phase() && !cluster.connection().HasTicket();
  return batch.owner() == client::OwnName(cluster);
}

std::string OwnerText(const pb::BatchProgress& batch) {
  return batch.owner().empty() ? "an unknown owner" : Printable(batch.owner(), kNameBytesMax);
}

absl::StatusOr<std::vector<NamedBatch>> FindBatches(
    client::Cluster& cluster, const std::vector<std::string>& words, BatchChoice choice,
    absl::FunctionRef<bool(const client::BatchStatus&)> applies) {
  ListedBatches listed(cluster);
  std::vector<NamedBatch> found;
  for (const std::string& word : words) {
    absl::StatusOr<BatchName> name = ParseBatchName(word, {.range = true, .tasks = true});
    if (!name.ok()) return name.status();
    if (name->is_range) {
      if (absl::Status added = listed.AddRange(*name, choice, applies, found); !added.ok()) {
        return added;
      }
      continue;
    }
    const absl::StatusOr<uint32_t> batch = name->first == 0 ? listed.Last() : name->first;
    if (!batch.ok()) return batch.status();
    if (absl::Status same = AdoptStamp(cluster, *name); !same.ok()) {
      if (!choice.keeps_lost || same != client::BatchIsLost(*batch)) return same;
      found.push_back({.batch = *batch, .numbers = {}, .is_lost = true});
      continue;
    }
    // A ticket gets a refusal instead.
    if (choice.changes && name->first != 0 && !cluster.connection().HasTicket()) {
      if (absl::Status asked = NoticeOtherOwner(cluster, *batch); !asked.ok()) return asked;
    }
    found.push_back({*batch, std::move(name->numbers)});
  }
  return found;
}

absl::StatusOr<TaskNumbers> ReadTaskNumbers(client::Cluster& cluster,
                                            const pb::BatchProgress& batch) {
  // Neither a very old batch nor one that the controller has just recovered shows its origin.
  const bool is_unknown = batch.only_phase() || (batch.handler().empty() && !batch.closed());
  if (batch.retry_of() == 0 && !is_unknown) return TaskNumbers();
  const absl::StatusOr<pb::Spec> spec = client::ValueReader(cluster, batch.batch()).ReadSpec();
  if (spec.ok()) return TaskNumbers(spec->numbers());
  if (absl::IsCancelled(spec.status())) return spec.status();
  return absl::FailedPreconditionError(absl::StrCat("cannot read the task numbers of batch ",
                                                    batch.batch(), ": ", spec.status().message()));
}

absl::StatusOr<RangeSet> PositionsOf(const RangeSet& named, const pb::BatchProgress& batch,
                                     const TaskNumbers& numbers) {
  RangeSet positions = numbers.PositionsOf(named);
  if (!batch.only_phase()) positions.Remove(batch.tasks(), UINT64_MAX);
  if (positions.size() == named.size()) return positions;
  const RangeSet missing = Subtract(named, numbers.NumbersOf(positions));
  RangeSet all;
  all.Add(0, batch.tasks());
  return absl::NotFoundError(absl::StrCat(
      "batch ", batch.batch(), " has no ", missing.size() == 1 ? "task " : "tasks ",
      NumbersText(missing),
      all.empty() ? "" : absl::StrCat("; its tasks are ", NumbersText(numbers.NumbersOf(all)))));
}

std::string NumbersText(const RangeSet& numbers) {
  constexpr size_t kRangesShownMax = 8;
  std::string text;
  size_t shown = 0;
  for (const auto& [begin, end] : numbers.ranges()) {
    if (shown++ == kRangesShownMax) return text + ",...";
    absl::StrAppend(&text, text.empty() ? "" : ",", begin);
    if (end - begin > 1) absl::StrAppend(&text, "-", end - 1);
  }
  return text;
}

}  // namespace fanmill::cli
