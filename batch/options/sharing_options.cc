#include "batch/options/sharing_options.h"

#include <cstdint>
#include <set>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "batch/options/batch_names.h"
#include "lib/core/printable.h"
#include "lib/flags/checks.h"

namespace fanmill::cli {
namespace {

std::vector<std::string> BatchWords(const std::vector<std::string>& lists) {
  std::vector<std::string> words;
  for (const std::string& list : lists) {
    for (const absl::string_view word : absl::StrSplit(list, ',')) words.emplace_back(word);
  }
  return words;
}

std::string WhyNoBatchList(const std::string& list) {
  for (const std::string& word : BatchWords({list})) {
    if (word.empty()) return "a batch is missing in the list; is a shell variable unset?";
    const absl::Status parsed = ParseBatchName(word, {.range = true}).status();
    if (!parsed.ok()) return std::string(parsed.message());
  }
  return "";
}

std::string WhyNoSingleBatch(const std::string& word) {
  if (word.find_first_of(",-") == std::string::npos) {
    return std::string(ParseBatchName(word, {}).status().message());
  }
  return absl::StrCat("'", Printable(word, kTypedBytesShown),
                      "' is not one batch; a task can follow the task of only one batch");
}

absl::StatusOr<std::set<uint32_t>> FindEarlier(client::Cluster& cluster, const char* option,
                                               const std::vector<std::string>& lists) {
  // Other commands cut a range at the newest batch. Here, that would drop some of the inputs.
  const auto found = FindBatches(cluster, BatchWords(lists), {.others = true, .needs_last = true},
                                 [](const client::BatchStatus& batch) { return true; });
  if (!found.ok()) {
    return absl::Status(found.status().code(),
                        absl::StrCat(option, ": ", found.status().message()));
  }
  std::set<uint32_t> batches;
  for (const NamedBatch& each : *found) batches.insert(each.batch);
  return batches;
}

}  // namespace

void SharingOptions::AddTo(CommandSpec& app) {
  app.option_group = kOrderOptions;
  app.AddOption("--after", after,
                "start when these batches have succeeded, such as 12,13 or last; the batch is "
                "cancelled if one of them fails")
      ->Check(NotEmpty)
      ->Check(WhyNoBatchList)
      ->ValueName("BATCHES");
  app.AddOption("--after-any", after_any, "start when these batches have ended, in any way")
      ->Check(NotEmpty)
      ->Check(WhyNoBatchList)
      ->ValueName("BATCHES");
  app.AddOption("--after-each", after_each,
                "start each task when the task with the same number or --array index in BATCH has "
                "succeeded; the task is cancelled if that one fails")
      ->Check(NotEmpty)
      ->Check(WhyNoSingleBatch)
      ->ValueName("BATCH");
  app.AddFlag(
      "--allow-stale", allow_stale,
      "use the input files as they are now, even if an earlier batch returns or writes them");
}

absl::Status SharingOptions::CheckFor(const pb::Spec& spec) const {
  if (!spec.has_gang() || after_each.empty()) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "--after-each does not work with --nodes, because all parts start together; use --after "
      "BATCH");
}

absl::Status SharingOptions::Resolve(client::Cluster& cluster, pb::Spec& spec) const {
  spec.clear_order();
  spec.clear_follows_no_returns();
  if (allow_stale) spec.set_allow_stale(true);
  const auto all = FindEarlier(cluster, "--after", after);
  if (!all.ok()) return all.status();
  for (const uint32_t batch : *all) spec.mutable_order()->add_after(batch);
  const auto any = FindEarlier(cluster, "--after-any", after_any);
  if (!any.ok()) return any.status();
  for (const uint32_t batch : *any) spec.mutable_order()->add_after_any(batch);
  if (!after_each.empty()) {
    const auto each = FindEarlier(cluster, "--after-each", {after_each});
    if (!each.ok()) return each.status();
    spec.mutable_order()->set_after_each(*each->begin());
  }
  return absl::OkStatus();
}

}  // namespace fanmill::cli
