#include "cli/pipeline/plan_costs.h"

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "lib/core/count_text.h"
#include "lib/core/duration_text.h"
#include "lib/core/size_text.h"
#include "pipeline/costs/forecast.h"
#include "pipeline/costs/outlook.h"
#include "pipeline/views/phrases.h"

namespace fanmill::pipeline {
namespace {

using views::TimeText;

std::string GrowthText(double growth) {
  if (growth <= 1) return "its known inputs were empty";
  return absl::StrFormat("inputs up to %.*f times the largest known size", growth < 10 ? 1 : 0,
                         growth);
}

std::string BasisText(const StageOutlook& outlook, size_t known_tasks) {
  if (outlook.is_declared) return "as declared";
  if (outlook.unknown > 0) {
    return known_tasks == 0 ? "no task of it has succeeded yet"
                            : GrowthText(outlook.growth) + "; first try a size in between";
  }
  switch (outlook.guess) {
    case rows::GUESS_SCATTER:
      return "a guess: its known times vary widely";
    case rows::GUESS_NO_SIZES:
      return "a guess: the old or the new sizes of its inputs are unknown";
    case rows::GUESS_FEW_SIZES:
      return "a guess: its known sizes are too few or too alike";
    case rows::GUESS_FAR_BEYOND:
      return "a guess: " + GrowthText(outlook.growth);
    case rows::GUESS_CHANGED:
      return "a guess: its command or its settings have changed";
    case rows::GUESS_VALUES:
      return "a guess: its values are unknown, and count as " + CountText(outlook.tasks, "task");
    default:
      return "from " + CountText(known_tasks, "known task");
  }
}

Words RowOfStage(const std::string& name, const StageOutlook& outlook, size_t known_tasks) {
  const std::string work = outlook.unknown == 0 ? TimeText(outlook.work)
                           : outlook.work > 0   ? "at least " + TimeText(outlook.work)
                                                : "unknown";
  return {"work of " + name + ":", work, BasisText(outlook, known_tasks)};
}

std::string SlotsText(Duration time, uint32_t slots) {
  return absl::StrCat(TimeText(InSeconds(time)), " on ", CountText(slots, "slot"));
}

class PlanCosts {
 public:
  PlanCosts(const Graph& graph, const Costs& costs, uint32_t slots, const Fleet& fleet)
      : graph_(graph), costs_(costs), slots_(slots), fleet_(fleet) {
    for (NodeId id = 0; id < graph.dag().size(); ++id) {
      const Vertex& node = graph.dag()[id];
      if (node.is_open() && node.is_wanted &&
          (node.is_task() || node.type == Vertex::Type::kValues))
        open_[node.stage].push_back(id);
    }
    for (const auto& [stage, nodes] : open_) {
      cpus_max_ = std::max(cpus_max_, (outlooks_[stage] = OutlookOf(graph, costs, nodes)).cpus);
    }
  }

  std::string Text() const {
    std::vector<Words> table;
    bool knows_any = false;
    for (const auto& [stage, outlook] : outlooks_) {
      const size_t known_tasks = costs_.model(stage).known_tasks();
      knows_any |= known_tasks > 0 || outlook.work > 0;
      table.push_back(RowOfStage(NameOf(stage), outlook, known_tasks));
    }
    if (!knows_any) return "";
    Words lines = views::AlignColumns(table);
    AddTotals(lines);
    AddMemory(lines);
    return views::JoinLines(lines);
  }

 private:
  void AddTotals(Words& lines) const {
    const Forecast expected = On(slots_, fleet_);
    if (expected.work == Duration{0}) return;
    const char* const least = expected.is_partial ? "at least " : "";
    lines.push_back(
        absl::StrCat("expected: ", least, TimeText(InSeconds(expected.work)), " of work, ",
                     SlotsText(expected.time, slots_),
                     graph_.pipeline().remotes.folders().empty() ? "" : ", without transfers",
                     expected.is_partial ? " (some costs are unknown)" : ""));
    Words unknown;
    for (const auto& [stage, nodes] : open_) {
      if (!graph_.IsExpanded(stage)) unknown.push_back(NameOf(stage));
    }
    AddRange(expected, unknown, lines);
    const std::string others = TimesText({slots_ / 2, slots_ * 2, slots_ * 4}, fleet_);
    if (!others.empty()) lines.push_back(absl::StrCat("other slots: ", least, others));
    if (!unknown.empty() &&
        On(slots_ * 4, fleet_, Times::kDivided).time < On(slots_ * 4, fleet_).time * 0.9)
      lines.push_back("if more data gives more tasks: " +
                      TimesText({slots_, slots_ * 2, slots_ * 4}, fleet_, Times::kDivided));
    AddLimits(lines);
  }

  // A stage with unknown values may get any number of tasks.
  void AddRange(const Forecast& expected, const Words& unknown, Words& lines) const {
    const Forecast low = On(slots_, fleet_, Times::kLow);
    const Forecast high = On(slots_, fleet_, Times::kHigh);
    if (low.work >= high.work && unknown.empty()) return;
    const auto span = [&](Duration from, Duration to) {
      return TimeText(InSeconds(from)) +
             (unknown.empty() ? " to " + TimeText(InSeconds(to)) : " or more");
    };
    std::string note = expected.is_partial ? " (without the unknown costs)" : "";
    if (!unknown.empty())
      note = " (the values of " + views::ListText(unknown, unknown.size()) + " are unknown)";
    // A list of shorter tasks may still take longer.
    lines.push_back(
        absl::StrCat("range: ", span(low.work, high.work), " of work, ",
                     span(std::min(low.time, expected.time), std::max(high.time, expected.time)),
                     " in all", note));
  }

  // Fewer slots than the largest task needs could not run the pipeline.
  std::string TimesText(const std::vector<uint32_t>& choices, const Fleet& fleet,
                        Times times = Times::kExpected) const {
    Words parts;
    for (const uint32_t slots : choices) {
      if (slots >= cpus_max_) parts.push_back(SlotsText(On(slots, fleet, times).time, slots));
    }
    return absl::StrJoin(parts, ", ");
  }

  void AddLimits(Words& lines) const {
    const Capacity most(graph_.pipeline(), slots_ * 4, fleet_);
    const size_t before = lines.size();
    for (const auto& [stage, outlook] : outlooks_) {
      const Capacity::Line& line = most.lines[SettingsIndexOf(graph_, open_.at(stage)[0])];
      if (outlook.cpus > slots_) {
        lines.push_back(absl::StrCat("limit: a task of ", NameOf(stage), " needs ", outlook.cpus,
                                     " slots; raise -j"));
      } else if (!line.fits) {
        lines.push_back(absl::StrCat("limit: no known worker has the ", line.scarce,
                                     " for a task of ", NameOf(stage),
                                     "; the times assume 1 task at a time"));
      } else if (!line.scarce.empty() && std::cmp_greater(outlook.tasks, line.places)) {
        lines.push_back(absl::StrCat("limit: ", line.scarce, " allows ",
                                     CountText(line.places, "task"), " of ", NameOf(stage),
                                     " at a time"));
      }
    }
    if (lines.size() > before && On(slots_ * 4, {}).time < On(slots_ * 4, fleet_).time) {
      lines.push_back("without such limits: " + TimesText({slots_, slots_ * 2, slots_ * 4}, {}));
    }
  }

  void AddMemory(Words& lines) const {
    constexpr uint64_t kNotableBytes = 1 << 30;
    for (const auto& [stage, outlook] : outlooks_) {
      const uint64_t peak = outlook.peak_bytes;
      if (outlook.memory_bytes != 0 ? peak <= outlook.memory_bytes : peak < kNotableBytes) continue;
      lines.push_back(absl::StrCat(
          "memory: a task of ", NameOf(stage), " may need ", SizeText(peak), ", but requests ",
          outlook.memory_bytes == 0 ? "none" : SizeText(outlook.memory_bytes)));
    }
  }

  Forecast On(uint32_t slots, const Fleet& fleet, Times times = Times::kExpected) const {
    return Simulate(graph_, costs_, Capacity(graph_.pipeline(), slots, fleet), times);
  }
  const std::string& NameOf(uint32_t stage) const { return graph_.pipeline().stages[stage].name; }

  const Graph& graph_;
  const Costs& costs_;
  const uint32_t slots_;
  const Fleet& fleet_;
  std::map<uint32_t, std::vector<NodeId>> open_;  // by the stage
  std::map<uint32_t, StageOutlook> outlooks_;
  uint32_t cpus_max_ = 1;
};

}  // namespace

std::string PlanCostsText(const Graph& graph, const Costs& costs, uint32_t slots,
                          const Fleet& fleet) {
  return PlanCosts(graph, costs, slots, fleet).Text();
}

}  // namespace fanmill::pipeline
