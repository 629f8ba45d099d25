// The failures by cause and host.
#include <algorithm>
#include <map>
#include <vector>

#include "lib/details/causes.h"
#include "monitor/page/sections.h"
#include "monitor/page/words.h"

namespace fanmill::page {
namespace {

constexpr size_t kHostsPerCauseMax = 4;

using HostCounts = std::vector<std::pair<std::string, uint64_t>>;  // the highest count first

HostCounts Ranked(const std::map<std::string, uint64_t>& counts) {
  HostCounts ranked(counts.begin(), counts.end());
  std::erase_if(ranked, [](const auto& entry) { return entry.second == 0; });
  std::ranges::stable_sort(ranked, std::greater(), &HostCounts::value_type::second);
  return ranked;
}

// The bars of a cause show failed tasks, or its retried attempts if no task failed for good.
Html HostBars(const FailureCause& cause) {
  std::map<std::string, uint64_t> counts;
  for (const HostFailures& host : cause.hosts) {
    counts[host.host] += cause.failed > 0 ? host.failed : host.repeated;
  }
  const HostCounts hosts = Ranked(counts);
  Html items;
  for (size_t i = 0; i < std::min(hosts.size(), kHostsPerCauseMax); ++i) {
    items +=
        Fill("<li>{}<span><i style='width:{}%'></i>{}</span></li>", UserText(hosts[i].first, 24),
             hosts[i].second * 55 / hosts[0].second, Count(hosts[i].second));
  }
  if (hosts.size() > kHostsPerCauseMax) items += "<li class=soft>and more</li>";
  if (items.empty()) return {};
  return Fill("<ul{}>{}</ul>", cause.failed > 0 ? "" : " class=again", items);
}

Html CauseRow(const BatchView& batch, const FailureCause& cause) {
  Html text = Fill("<b>{}</b>", Escape(cause.why, 80));
  if (!cause.line.empty()) text += Fill("<br><code>{}</code>", UserText(cause.line, 200));
  Html notes;
  const size_t examples = std::min(cause.tasks.size(), kExamplesPerCause);
  for (size_t i = 0; i < examples; ++i) {
    notes += Fill("{}{}", i == 0 ? "" : ", ", batch.TaskName(cause.tasks[i]));
  }
  if (examples > 0 && cause.failed > examples) {
    notes += Fill(" and {} more", Count(cause.failed - examples));
  }
  if (cause.repeated > 0) {
    notes += Fill("{}{} retried", notes.empty() ? "" : "; ", Plural(cause.repeated, "attempt"));
  }
  if (const ItemLabels items = cause.Items(); !items.empty()) {
    notes += Fill("; with {}", UserText(FormatLabels(items), 200));
  }
  return Fill(
      "<tr><td class=big>{}</td><td>{}<br><small>{}</small></td><td class=where>{}</td></tr>",
      Count(cause.failed), text, notes, HostBars(cause));
}

// Names a host if it has most of the failed attempts, and far more than its share of the work.
Html WorstHost(const BatchView& batch, const std::vector<FailureCause>& causes) {
  std::map<std::string, uint64_t> counts;
  double failures = 0;
  for (const FailureCause& cause : causes) {
    if (cause.status == pb::CANCELLED) continue;  // no host caused it
    failures += static_cast<double>(cause.failed + cause.repeated);
    for (const HostFailures& host : cause.hosts) counts[host.host] += host.failed + host.repeated;
  }
  const HostCounts hosts = Ranked(counts);
  if (hosts.empty() || failures < 5) return {};
  double successes = 0;
  double successes_there = 0;
  for (const pb::WorkerDetails& worker : batch.details.workers()) {
    successes += static_cast<double>(worker.ok());
    if (worker.host() == hosts[0].first) successes_there += static_cast<double>(worker.ok());
  }
  const auto there = static_cast<double>(hosts[0].second);
  if (successes == 0 || there / failures < std::max(0.6, successes_there / successes + 0.3))
    return {};
  return Fill(". {} had {} of the failed attempts", UserText(hosts[0].first, 40),
              Share(there, failures));
}

}  // namespace

Section FailureSection(const BatchView& batch) {
  const std::vector<FailureCause>& causes = batch.causes;
  if (causes.empty()) return {};
  uint64_t repeated = 0;
  uint64_t final_causes = 0;
  Html rows;
  for (size_t i = 0; i < causes.size(); ++i) {
    repeated += causes[i].repeated;
    if (causes[i].failed > 0) ++final_causes;
    if (i < kCausesShownMax) rows += CauseRow(batch, causes[i]);
  }
  Html title = final_causes > 0 ? Fill("{} failed, for {}", Plural(batch.timing.failed, "task"),
                                       Plural(final_causes, "cause"))
                                : Fill("No task failed, but {} did", Plural(repeated, "attempt"));
  if (final_causes > 0 && batch.cancelled_singly == batch.timing.failed) {
    title =
        Fill("{} {} cancelled, which counts as a failure", Plural(batch.cancelled_singly, "task"),
             batch.cancelled_singly == 1 ? "was" : "were");
  }
  Html notes;
  if (causes.size() > kCausesShownMax) {
    notes =
        Fill("The table leaves out {}. ", Plural(causes.size() - kCausesShownMax, "smaller cause"));
  }
  if (batch.details.ok_after_retry() > 0) {
    notes += Fill("{} succeeded after a retry.", Plural(batch.details.ok_after_retry(), "task"));
  }
  return {
      title += WorstHost(batch, causes),
      Fill("<table class=fail><thead><tr><th class=n scope=col>tasks</th>"
           "<th scope=col>cause, and last line of stderr</th><th scope=col>hosts</th></tr></thead>"
           "<tbody>{}</tbody></table><p class=cap>{}</p>",
           rows, notes),
      170 + 105 * std::min(causes.size(), kCausesShownMax)};
}

}  // namespace fanmill::page
