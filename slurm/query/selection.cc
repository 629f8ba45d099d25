#include "slurm/query/selection.h"

#include <unistd.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "lib/client/batch_writer.h"
#include "lib/core/printable.h"
#include "lib/os/user.h"
#include "slurm/base/array.h"
#include "slurm/query/cells.h"

namespace fanmill::slurm {

std::optional<JobName> ParseJobName(const std::string& text) {
  const size_t mark = text.find('_');
  JobName name;
  if (!absl::SimpleAtoi(text.substr(0, mark), &name.id) || name.id == 0) return std::nullopt;
  const std::string rest = mark == std::string::npos ? "*" : text.substr(mark + 1);
  if (rest == "*") return name;
  RangeSet& indexes = name.indexes.emplace();
  if (uint32_t index = 0; absl::SimpleAtoi(rest, &index)) {
    indexes.Add(index);
    return name;
  }
  if (!rest.starts_with('[') || !rest.ends_with(']')) return std::nullopt;
  const absl::StatusOr<Array> array = ParseArray(rest.substr(1, rest.size() - 2));
  if (!array.ok()) return std::nullopt;
  for (const uint32_t index : array->indexes) indexes.Add(index);
  return name;
}

bool IsWord(const std::string& typed, const char* word, size_t least) {
  return typed.size() >= least && absl::StartsWithIgnoreCase(word, typed);
}

absl::Status UnknownVerb(const std::vector<std::string>& words, const char* supported) {
  const std::string typed = Printable(absl::StrJoin(words, " "), kTypedBytesShown);
  return Refusal(
      absl::StrCat(words.empty() ? "a command is missing" : "'" + typed + "' is not supported",
                   "; use ", supported));
}

absl::Status UnexpectedOperand(const std::string& operand) {
  return absl::InvalidArgumentError(absl::StrCat("unexpected argument '",
                                                 Printable(operand, kTypedBytesShown),
                                                 "'; --help lists the options"));
}

std::vector<std::string> SplitLists(const std::vector<std::string>& lists) {
  std::vector<std::string> items;
  for (const std::string& list : lists) {
    for (const auto item : absl::StrSplit(list, ',', absl::SkipEmpty())) items.emplace_back(item);
  }
  return items;
}

absl::StatusOr<std::vector<JobName>> ParseJobNames(const std::vector<std::string>& lists,
                                                   bool ignores_steps) {
  std::vector<std::string> texts;
  bool is_in_brackets = false;
  for (const std::string& item : SplitLists(lists)) {
    absl::StrAppend(is_in_brackets ? &texts.back() : &texts.emplace_back(),
                    is_in_brackets ? "," : "", item);
    const size_t bracket = item.find_last_of("[]");
    if (bracket != std::string::npos) is_in_brackets = item[bracket] == '[';
  }
  std::vector<JobName> names;
  for (const std::string& text : texts) {
    std::optional<JobName> name =
        ParseJobName(ignores_steps ? text.substr(0, text.find('.')) : text);
    if (!name.has_value()) {
      return absl::InvalidArgumentError(absl::StrCat("Invalid job id '",
                                                     Printable(text, kTypedBytesShown),
                                                     "' (expected ID, ID_INDEX or ID_[INDEXES])"));
    }
    names.push_back(*std::move(name));
  }
  return names;
}

std::vector<std::string> OwnersFor(client::Cluster& cluster,
                                   const std::vector<std::string>& lists) {
  std::vector<std::string> owners;
  for (const std::string& user : SplitLists(lists)) {
    owners.push_back(user);
    if (uid_t number = 0; absl::SimpleAtoi(user, &number)) owners.push_back(UserName(number));
    if (owners.back() == UserName(geteuid())) owners.push_back(client::OwnName(cluster));
  }
  return owners;
}

bool NamesOnlyOthers(const Call& call, const char* option) {
  const Words names = SplitLists(call.options.All(option));
  const auto is_ours = [](const std::string& name) { return name == kPartition || name == "all"; };
  return !names.empty() && std::ranges::none_of(names, is_ours);
}

void WarnOfIgnoredFilters(const Call& call, const Selection& selection) {
  if (call.is_captured || !selection.ids.empty()) return;
  for (const char* option : {"partitions", "clusters"}) {
    if (!NamesOnlyOthers(call, option)) continue;
    cli::Say(absl::StrCat("--", option, " is ignored, so this command includes the jobs of all ",
                          option, "; select jobs by their ids or names"));
  }
}

}  // namespace fanmill::slurm
