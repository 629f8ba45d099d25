// How long the tasks took: a histogram, and the slowest tasks.
#include <algorithm>
#include <cmath>
#include <map>

#include "monitor/page/sections.h"
#include "monitor/page/words.h"

namespace fanmill::page {
namespace {

constexpr int kSlowestTasksShown = 5;
constexpr int kColumnsMin = 12;
constexpr double kColumnsPerDecade = 12;

struct Column {
  double ok = 0;
  double failed = 0;
};
using Histogram = std::map<int, Column>;

bool HasRunTimes(const BatchView& batch) {
  const TimingReport& timing = batch.timing;
  return !timing.task_us.empty() && timing.longest_us > 0 && timing.ok + timing.failed > 1;
}

void AddSketch(const pb::LatencySketch& packed, double Column::*part, Histogram& histogram) {
  const Sketch sketch = Sketch::Unpack(packed);
  if (sketch.count() == 0) return;
  double below = 0;
  for (const uint64_t bucket_count : packed.count()) {
    const auto count = static_cast<double>(bucket_count);
    const uint64_t us = sketch.Quantile((below + count / 2) / static_cast<double>(sketch.count()));
    const double place = kColumnsPerDecade * std::log10(std::max(1.0, static_cast<double>(us)));
    histogram[static_cast<int>(place)].*part += count;
    below += count;
  }
}

// A column with any task in it stays visible.
Html HistogramPaths(const Histogram& histogram, int first) {
  double most = 1;
  for (const auto& [place, column] : histogram) most = std::max(most, column.ok + column.failed);
  const auto height = [most](double tasks) {
    return tasks == 0 ? 0 : std::max(1.4, 100 * tasks / most);
  };
  Html ok;
  Html failed;
  for (const auto& [place, column] : histogram) {
    if (column.ok > 0) ok += Fill("M{}.5 100v-{}", place - first, height(column.ok));
    if (column.failed == 0) continue;
    failed += Fill("M{}.5 {}v-{}", place - first, 100 - height(column.ok), height(column.failed));
  }
  return Fill("<path d='{}' stroke='var(--run)'/><path d='{}' stroke='var(--bad)'/>", ok, failed);
}

// The lines grow towards the side of the words, so that no line crosses a label.
Html PercentileMarks(const BatchView& batch, const LogScale& scale) {
  constexpr const char* kWords[] = {"50% below", "90% below", "99% below"};
  const auto& percentiles = batch.timing.task_us;
  const bool to_left = scale.Percent(InSeconds(percentiles[0].us)) > 40;
  Html marks;
  for (size_t i = 0; i < std::size(kWords); ++i) {
    const double x = scale.Percent(InSeconds(percentiles[i].us));
    const double up = 1.35 * static_cast<double>(to_left ? i + 1 : 3 - i);
    marks += Fill(
        "<span class=limit style='left:{}%;top:-{}em'></span>"
        "<span class=lab style='{}:min({}% + 6px,100% - 10em);top:-{}em'>{} <b>{}</b></span>",
        x, up, to_left ? "right" : "left", to_left ? 100 - x : x, up + 0.2, kWords[i],
        Span(InSeconds(percentiles[i].us)));
  }
  return marks;
}

}  // namespace

Section TaskTimeSection(const BatchView& batch) {
  if (!HasRunTimes(batch)) return {};
  Histogram histogram;
  AddSketch(batch.details.ok_us(), &Column::ok, histogram);
  AddSketch(batch.details.failed_us(), &Column::failed, histogram);
  const bool has_failed = batch.details.failed_us().count_size() > 0;
  if (histogram.empty()) AddSketch(batch.facts.report.summary().task_us(), &Column::ok, histogram);
  if (histogram.empty()) return {};
  const int used = histogram.rbegin()->first - histogram.begin()->first + 1;
  const int columns = std::max(used, kColumnsMin);
  const int first = histogram.begin()->first - (columns - used) / 2;
  const LogScale scale(std::pow(10, first / kColumnsPerDecade - 6),
                       std::pow(10, (first + columns) / kColumnsPerDecade - 6));
  Html axis;
  for (const double tick : scale.Ticks()) axis += AxisLabel(scale.Percent(tick), RoundTime(tick));
  return {
      Fill("Half of the tasks took at most {}, the longest {}",
           Span(InSeconds(batch.timing.task_us[0].us)), Span(InSeconds(batch.timing.longest_us))),
      Fill("<div class='chart times'><svg viewBox='0 0 {} 100' preserveAspectRatio=none "
           "aria-hidden=true>{}</svg>{}</div><div class=axis aria-hidden=true>{}</div>"
           "<p class=cap>The number of tasks by run time, on a logarithmic scale.{}</p>",
           columns, HistogramPaths(histogram, first), PercentileMarks(batch, scale), axis,
           has_failed ? " Failed tasks are red." : ""),
      440};
}

Section SlowestSection(const BatchView& batch) {
  const auto& longest = batch.details.longest();
  if (longest.size() < 2 || !HasRunTimes(batch)) return {};
  const bool has_costs = batch.details.has_declared();
  Html rows;
  const int shown = std::min(longest.size(), kSlowestTasksShown);
  for (int i = 0; i < shown; ++i) {
    const pb::Attempt& attempt = longest[i];
    const bool has_value = batch.facts.values.contains(attempt.task());
    rows += Fill("<tr><th scope=row>{}<br><small>{}on {}</small></th><td class=n>{}</td>{}</tr>",
                 batch.TaskName(attempt.task()),
                 has_value ? Fill("task {} ", batch.facts.number(attempt.task())) : "",
                 batch.WorkerName(attempt.worker()), Span(InSeconds(attempt.run_us())),
                 has_costs ? Fill("<td class=n>{}</td>", Span(InSeconds(attempt.cost_us()))) : "");
  }
  const double median_s = InSeconds(batch.timing.task_us[0].us);
  const double slowest_s = InSeconds(longest[0].run_us());
  return {median_s > 0 && slowest_s > 1.5 * median_s
              ? Fill("The slowest successful task took {} as long as the median",
                     Times(slowest_s / median_s))
              : Fill("The slowest successful task took {}", Span(slowest_s)),
          Fill("<table><thead><tr><th scope=col>task</th><th class=n scope=col>run time</th>{}</tr>"
               "</thead><tbody>{}</tbody></table>",
               has_costs ? "<th class=n scope=col>declared</th>" : "", rows),
          150 + 58 * static_cast<size_t>(shown)};
}

}  // namespace fanmill::page
