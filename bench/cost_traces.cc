// Learns the costs of real workflows from their small runs, and predicts the work of the full ones.
// Its argument is a copy of the repository CRC-FONDA/Lotaru-traces. A file has one workflow on one
// machine, with two series of small runs. Each series gives one prediction.
#include <algorithm>
#include <cmath>
#include <cstdint>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <map>
#include <optional>
#include <string>
#include <system_error>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "pipeline/costs/rule.h"

namespace fanmill::pipeline {
namespace {

using Series = std::map<std::string, std::vector<CostRule::Known>>;  // by the stage
using Trace = std::map<std::string, Series>;                         // by the label

constexpr char kFullRuns[] = "test";

// Like `plan`, it knows only the sizes of the sources.
std::optional<Trace> ReadTrace(const std::filesystem::path& path) {
  std::ifstream file(path);
  std::string line;
  std::getline(file, line);
  const std::vector<std::string> names = absl::StrSplit(line, ',');
  Trace trace;
  while (std::getline(file, line)) {
    const std::vector<std::string> cells = absl::StrSplit(line, ',');
    std::map<std::string, std::string> row;
    for (size_t i = 0; i < std::min(names.size(), cells.size()); ++i) row[names[i]] = cells[i];
    double bytes = 0;
    double milliseconds = 0;
    if (!absl::SimpleAtod(row["WorkflowInputSize"], &bytes) ||
        !absl::SimpleAtod(row["Realtime"], &milliseconds))
      return std::nullopt;
    trace[row["Label"]][row["Task"]].push_back(
        {{.sources = std::llround(bytes)}, milliseconds / 1000});
  }
  return trace.contains(kFullRuns) && trace.size() > 1 ? std::optional(trace) : std::nullopt;
}

struct Total {
  double real = 0;
  double by_mean = 0;
  double by_rule = 0;
  double low = 0;
  double high = 0;
};

// It omits the largest `omitted` small runs. Each has twice the size of the next one.
Total Predict(const Series& small, const Series& full, size_t omitted) {
  Total total;
  for (const auto& [stage, tasks] : full) {
    auto known = small.contains(stage) ? small.at(stage) : Series::mapped_type();
    std::ranges::sort(known, {}, [](const auto& task) { return task.sizes.sources; });
    const int64_t largest = known.empty() ? 0 : known.back().sizes.sources * 11 / 10 >> omitted;
    std::erase_if(known, [&](const auto& task) { return task.sizes.sources > largest; });
    const CostRule rule(known);
    for (const auto& [sizes, seconds] : tasks) {
      const Estimate expected = rule.At(sizes).value_or(Estimate());
      total.real += seconds;
      for (const auto& task : known)
        total.by_mean += task.value / static_cast<double>(known.size());
      total.by_rule += expected.value;
      total.low += expected.low;
      total.high += expected.high;
    }
  }
  return total;
}

void PrintRow(const char* name, const std::vector<Trace>& traces, size_t omitted) {
  std::vector<Total> totals;
  for (const Trace& trace : traces) {
    for (const auto& [label, series] : trace) {
      if (label != kFullRuns) totals.push_back(Predict(series, trace.at(kFullRuns), omitted));
    }
  }
  const auto median = [&totals](auto figure) {
    std::ranges::sort(totals, {}, figure);
    return (figure(totals[(totals.size() - 1) / 2]) + figure(totals[totals.size() / 2])) / 2;
  };
  const auto within = std::ranges::count_if(
      totals, [](const Total& each) { return each.low <= each.real && each.real <= each.high; });
  std::printf(
      "| %s | %.1f | %.1f | %td of %zu | 1 to %.2f |\n", name,
      median([](const Total& each) { return 100 * std::abs(each.by_mean / each.real - 1); }),
      median([](const Total& each) { return 100 * std::abs(each.by_rule / each.real - 1); }),
      within, totals.size(), median([](const Total& each) { return each.high / each.low; }));
}

int Main(const char* folder) {
  std::vector<Trace> traces;
  std::error_code error;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(folder, error)) {
    if (entry.path().extension() != ".csv") continue;
    const std::optional<Trace> trace = ReadTrace(entry.path());
    if (!trace) {
      std::fprintf(stderr, "%s is not a trace with small and full runs\n", entry.path().c_str());
      return 2;
    }
    traces.push_back(*trace);
  }
  if (traces.empty()) {
    std::fputs("usage: cost_traces DIR, where DIR has the CSV files of CRC-FONDA/Lotaru-traces\n",
               stderr);
    return 2;
  }
  std::puts(
      "| learned from | median error of each stage's mean, % | of the rule, % | totals within the "
      "range | median range |\n|---|---|---|---|---|");
  PrintRow("all small runs", traces, 0);
  PrintRow("those up to an eighth of the largest", traces, 3);
  PrintRow("those up to a 64th of the largest", traces, 6);
  return 0;
}

}  // namespace
}  // namespace fanmill::pipeline

int main(int argc, char** argv) { return fanmill::pipeline::Main(argc == 2 ? argv[1] : ""); }
