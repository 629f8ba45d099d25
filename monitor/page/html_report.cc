#include "monitor/page/html_report.h"

#include <set>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "batch/output/task_words.h"
#include "lib/client/details_reader.h"
#include "lib/client/value_reader.h"
#include "lib/core/task_numbers.h"
#include "lib/os/clock.h"
#include "lib/report/time_facts.h"
#include "lib/terminal/command.h"
#include "monitor/page/order_advice.h"

namespace fanmill::cli {
namespace {

// The manifest can only be read from its start. After this time, the page names the remaining
// tasks by their numbers.
constexpr Duration kValueReadingMax = Seconds(3);

// Returns the indexes of the values that the command uses. Empty: it uses all of them.
std::set<size_t> UsedValues(const Recipe& recipe) {
  std::set<size_t> used;
  for (const std::string& word : recipe.words) {
    for (const Piece& piece : ParseWord(word, recipe)) {
      const auto* placeholder = std::get_if<Placeholder>(&piece);
      if (placeholder == nullptr) continue;
      if (placeholder->of == Placeholder::Of::kAllValues) return {};
      if (placeholder->of == Placeholder::Of::kOneValue) used.insert(placeholder->index);
    }
  }
  return used;
}

// Leaves out columns such as the declared cost, which do not help to recognise the task.
std::string JoinUsed(const std::vector<std::string>& values, const std::set<size_t>& used) {
  std::vector<std::string> shown;
  for (size_t i = 0; i < values.size(); ++i) {
    if (used.empty() || used.contains(i)) shown.push_back(values[i]);
  }
  return absl::StrJoin(shown, " ");
}

void AddSpecAndValues(client::Cluster& cluster, uint32_t batch, page::PageFacts& facts) {
  client::ValueReader reader(cluster, batch);
  const absl::StatusOr<pb::Spec> spec = reader.ReadSpec();
  facts.lacks_numbers = !spec.ok() && facts.report.retry_of() != 0;
  if (!spec.ok()) return;
  const Recipe recipe = RecipeOf(*spec);
  facts.command = absl::StrJoin(recipe.words, " ");
  facts.costs_only_rank = spec->costs_only_rank();
  const TaskWords words = WordsOf(*spec);
  if (words.number) facts.number = words.number;
  const std::set<size_t> used = UsedValues(recipe);
  const Instant deadline = Now() + kValueReadingMax;
  uint64_t task = 0;
  for (const uint64_t named : page::TasksNamedOnPage(facts.details)) {
    for (; task <= named; ++task) {
      const absl::StatusOr<std::string> payload = reader.Of(task);
      if (!payload.ok() || Now() > deadline) return;
      if (task == named) facts.values[task] = JoinUsed(words.ValuesOf(*payload), used);
      reader.Forget(task);
    }
  }
  // Each task of `fanmill exec` has the command as its values.
  const bool has_one_command = facts.report.summary().tasks() == 1 || facts.report.has_gang();
  if (facts.command == "{}" && has_one_command && !facts.values.empty()) {
    facts.command = facts.values.begin()->second;
  }
}

}  // namespace

absl::StatusOr<std::string> HtmlReport(client::Cluster& cluster, uint32_t batch,
                                       page::PageFacts facts) {
  absl::StatusOr<v1::BatchReport> report = cluster.ReportOf(batch);
  if (!report.ok()) return report.status();
  facts.report = *std::move(report);
  if (!facts.halted.empty()) facts.report.mutable_halted()->set_why(facts.halted);
  absl::StatusOr<v1::BatchDetails> details =
      client::ReadDetails(cluster, batch, v1::DetailsRequest::ALL);
  if (absl::IsCancelled(details.status())) return details.status();
  if (details.ok()) {
    facts.details = *std::move(details);
  } else if (facts.report.summary().opened()) {
    // The error can name addresses and the key file, which do not belong on a page for others.
    Say(absl::StrCat("the page lacks the details of the tasks: ", details.status().message()));
    facts.sink_failed = true;
  }
  AddSpecAndValues(cluster, batch, facts);
  return page::ReportPage(facts);
}

TimingReport AdvisedReport(client::Cluster& cluster, const v1::BatchReport& report,
                           page::PageFacts facts) {
  facts.report = report;
  if (NeedsDetails(report) ||
      (!report.summary().cancelled() && page::MayAdviseOrder(SumTimes(report)))) {
    facts.details = client::ReadDetails(cluster, report.batch(), v1::DetailsRequest::ALL)
                        .value_or(v1::BatchDetails());
  }
  TimingReport timing = page::BatchView(facts).timing;
  if (!facts.halted.empty()) timing.halted = facts.halted;
  if (timing.memory.has_value()) {
    const uint64_t task = report.summary().largest_peak_task();
    if (report.retry_of() == 0) {
      timing.memory->largest_number = facts.number(task);
    } else if (const auto spec = client::ValueReader(cluster, report.batch()).ReadSpec();
               spec.ok()) {
      timing.memory->largest_number = TaskNumbers(spec->numbers()).NumberOf(task);
    }
  }
  return timing;
}

}  // namespace fanmill::cli
