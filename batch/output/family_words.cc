#include "batch/output/family_words.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "batch/options/batch_names.h"
#include "lib/core/range_algebra.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {

std::string TasksText(uint32_t batch, const RangeSet& tasks) {
  return absl::StrCat(tasks.size() == 1 ? "task " : "tasks ", batch, ".", NumbersText(tasks));
}

std::string RetriedText(const client::Family& family, uint32_t batch, const RangeSet& tasks) {
  std::vector<std::string> clauses;
  for (const bool is_ok : {true, false}) {
    const RangeSet these = Intersect(tasks, is_ok ? family.ok : family.open);
    if (these.empty()) continue;
    RangeSet batches;
    for (const auto& [id, each] : family.batches) {
      if (!Intersect(these, is_ok ? each.ok : each.open).empty()) batches.Add(id);
    }
    clauses.push_back(absl::StrCat(TasksText(batch, these), these.size() == 1 ? " has " : " have ",
                                   is_ok ? "succeeded in " : "not ended in ",
                                   batches.size() == 1 ? "batch " : "batches ",
                                   NumbersText(batches)));
  }
  return absl::StrJoin(clauses, "; ");
}

// Among equal batches the newest wins, because it has the user's latest options.
std::string RetryCommand(const client::Family& family, const RangeSet& tasks) {
  std::string command;
  uint64_t most = 1;
  for (const auto& [batch, each] : family.batches) {
    const RangeSet repeated = Subtract(Intersect(tasks, each.tasks), each.ok);
    if (each.is_deleted || repeated.size() < most) continue;
    most = repeated.size();
    const bool have_failed = Subtract(repeated, each.failed).empty();
    command = absl::StrCat("fanmill retry ", have_failed ? "" : "--cancelled ", batch);
  }
  return command;
}

void NoteIfPartial(client::Cluster& cluster, const pb::Order& order) {
  RangeSet seen;
  for (const uint32_t batch : order.after()) {
    const absl::StatusOr<client::BatchStatus> status = cluster.StatusOf(batch);
    if (!status.ok()) return;
    if (status->progress.retry_of() == 0) continue;
    const absl::StatusOr<client::Family> family = client::ReadFamily(cluster, batch);
    if (!family.ok() || seen.Contains(family->first())) continue;
    seen.Add(family->first());
    RangeSet rest = Subtract(family->batches.at(family->first()).tasks, family->ok);
    rest = Subtract(std::move(rest), Unite(family->unknown, family->withdrawn));
    for (const auto& [id, each] : family->batches) {
      if (std::ranges::count(order.after(), id) > 0) rest = Subtract(std::move(rest), each.tasks);
    }
    if (rest.empty()) continue;
    const std::string command = RetryCommand(*family, family->Unmended(rest));
    Say(absl::StrCat("batch ", batch, " repeats only a part of batch ", family->first(),
                     ", so --after does not wait for the success of ",
                     TasksText(family->first(), rest),
                     command.empty() ? "" : "; to run the rest: ", command));
  }
}

}  // namespace fanmill::cli
