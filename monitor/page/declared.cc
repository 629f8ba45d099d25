// Compares the declared costs with the measured run times.
#include <algorithm>
#include <array>
#include <cmath>
#include <vector>

#include "lib/details/limits.h"
#include "monitor/page/sections.h"
#include "monitor/page/words.h"

namespace fanmill::page {
namespace {

constexpr std::array kOpacities = {0.3, 0.45, 0.6, 0.8, 1.0};
constexpr int64_t kCellsAcrossMax = 36;  // above this, cells merge; it bounds the size of the page
constexpr uint32_t kCellMax = 20 * kCostCellsPerDecade;  // holds any 64-bit time

double CellSeconds(int64_t cell) {
  return std::pow(10, static_cast<double>(cell) / kCostCellsPerDecade - 6);
}

// A range of the grid, whose cells are drawn in groups of `stride`.
struct CellRange {
  void Include(int64_t cell) {
    cell = std::min<int64_t>(cell, kCellMax);
    low = std::min(low, cell - 2);
    high = std::max(high, cell + 3);
  }
  void IncludeTime(uint64_t us) {
    Include(std::llround(kCostCellsPerDecade * std::log10(static_cast<double>(us) + 1)));
  }
  int64_t stride() const { return 1 + (high - low - 1) / kCellsAcrossMax; }
  int64_t size() const { return (high - low + stride() - 1) / stride(); }
  int64_t PlaceOf(uint32_t cell) const { return (std::min(cell, kCellMax) - low) / stride(); }
  LogScale scale() const { return {CellSeconds(low), CellSeconds(low + size() * stride())}; }

  int64_t low = kCellMax;
  int64_t high = 0;
};

bool IsFarOff(const pb::Attempt& attempt) { return attempt.run_us() / 5 > attempt.cost_us(); }

// The more tasks a cell has, the darker it is.
Html Cells(const pb::DeclaredCosts& declared, const CellRange& across, const CellRange& up) {
  std::map<std::pair<int64_t, int64_t>, double> tasks;
  double most = 1;
  for (const pb::CostCell& cell : declared.cells()) {
    double& sum =
        tasks[{across.PlaceOf(cell.declared()), up.size() - 1 - up.PlaceOf(cell.measured())}];
    most = std::max(most, sum += static_cast<double>(cell.tasks()));
  }
  std::array<Html, kOpacities.size()> paths;
  for (const auto& [place, count] : tasks) {
    const double shade = std::log(std::max(1.0, count)) / std::log(most + 1);
    const auto level = std::min(static_cast<size_t>(shade * paths.size()), paths.size() - 1);
    paths[level] += Fill("M{} {}.5h1", place.first, place.second);
  }
  Html cells;
  for (size_t i = 0; i < paths.size(); ++i) {
    if (paths[i].empty()) continue;
    cells += Fill("<path d='{}' stroke='var(--run)' opacity='{}'/>", paths[i], kOpacities[i]);
  }
  return cells;
}

// The line on which the run time is `factor` times the declared cost.
Html Diagonal(const CellRange& across, const CellRange& up, double factor) {
  const auto y = [&](int64_t x) {
    const double cell = static_cast<double>(across.low + x * across.stride() - up.low) +
                        kCostCellsPerDecade * std::log10(factor);
    return static_cast<double>(up.size()) - cell / static_cast<double>(up.stride());
  };
  return Fill("M0 {}L{} {}", y(0), across.size(), y(across.size()));
}

Html CostChart(const BatchView& batch) {
  CellRange across;
  CellRange up;
  for (const pb::CostCell& cell : batch.details.declared().cells()) {
    across.Include(cell.declared());
    up.Include(cell.measured());
  }
  for (const pb::Attempt& attempt : batch.details.underestimated()) {
    across.IncludeTime(attempt.cost_us());
    up.IncludeTime(attempt.run_us());
  }
  Html labels;
  for (const pb::Attempt& attempt : batch.details.underestimated()) {
    if (!IsFarOff(attempt)) continue;
    labels += Fill("<span class='dot ring' style='left:{}%;top:{}%'></span>",
                   across.scale().Percent(InSeconds(attempt.cost_us())),
                   100 - up.scale().Percent(InSeconds(attempt.run_us())));
  }
  for (const double tick : up.scale().Ticks()) {
    labels += Fill("<span class=lab style='right:calc(100% + 7px);top:calc({}% - .6em)'>{}</span>",
                   100 - up.scale().Percent(tick), RoundTime(tick));
  }
  Html axis;
  const std::vector<double> ticks = across.scale().Ticks();
  for (size_t i = 0; i < ticks.size(); ++i) {
    axis += AxisLabel(across.scale().Percent(ticks[i]), RoundTime(ticks[i]),
                      ticks.size() > 3 && i % 2 == 1);
  }
  return Fill(
      "<div class=costs aria-hidden=true><div class=chart><svg viewBox='0 0 {} {}' "
      "preserveAspectRatio=none>{}<path class=equal d='{}'/><path class='equal near' "
      "d='{}{}'/></svg>"
      "{}</div><div class=axis>{}</div></div><p class=cap>The declared cost runs across, and the "
      "measured time runs up. They are equal on the solid line, and within a factor of two between "
      "the dashed lines.</p>",
      across.size(), up.size(), Cells(batch.details.declared(), across, up),
      Diagonal(across, up, 1), Diagonal(across, up, 2), Diagonal(across, up, 0.5), labels, axis);
}

// Continues "the successful tasks".
Html Deviation(double run_s, double cost_s) {
  if (run_s == 0) return "took no measurable time";
  if (std::abs(run_s - cost_s) < 0.03 * cost_s) return "took as long as declared";
  if (run_s > 2 * cost_s) return Fill("took {} as long as declared", Times(run_s / cost_s));
  if (cost_s > 2 * run_s) return Fill("were {} as fast as declared", Times(cost_s / run_s));
  return Fill("took {} {} than declared", Share(std::abs(run_s - cost_s), cost_s),
              run_s > cost_s ? "longer" : "less time");
}

}  // namespace

Section DeclaredSection(const BatchView& batch) {
  if (batch.facts.costs_only_rank) return {};
  if (!batch.timing.expected_us.has_value() && batch.timing.ok > 1 && batch.timing.longest_us > 0) {
    return {"No costs were declared",
            "<p>With <code>--expect {column}</code> or <code>--expect-from</code>, long tasks "
            "start first, and this section shows "
            "how good the estimates were.</p>",
            150};
  }
  const pb::DeclaredCosts& declared = batch.details.declared();
  if (declared.cells().empty() || declared.ok_cost_us() == 0) return {};
  const Html title =
      Fill("In sum, the successful tasks {}",
           Deviation(InSeconds(declared.ok_run_us()), InSeconds(declared.ok_cost_us())));
  const Sketch ratios = Sketch::Unpack(declared.ratio());
  Html text =
      Fill("9 in 10 tasks took between {} and {} times their declared cost.",
           Fixed(InSeconds(ratios.Quantile(0.05)), 2), Fixed(InSeconds(ratios.Quantile(0.95)), 2));
  if (const auto& odd = batch.details.underestimated(); !odd.empty() && IsFarOff(odd[0])) {
    text += Fill(" Circles mark the worst estimates: {} took {} instead of {}.",
                 batch.TaskName(odd[0].task()), Span(InSeconds(odd[0].run_us())),
                 Span(InSeconds(odd[0].cost_us())));
  }
  return {title, Fill("<p>{}</p>{}", text, CostChart(batch)), 620};
}

}  // namespace fanmill::page
