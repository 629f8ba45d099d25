#include "lib/terminal/progress_line.h"

#include <algorithm>
#include <array>
#include <cmath>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "lib/core/duration_text.h"

namespace fanmill::cli {
namespace {

constexpr uint64_t kTasksForEtaMin = 3;
constexpr Duration kLongTaskMin = Seconds(1);  // the line counts in seconds
constexpr char kRed[] = "\033[31m";
constexpr char kYellow[] = "\033[33m";
constexpr char kPlain[] = "\033[0m";
constexpr size_t kGap = 2;             // between two parts
constexpr double kBandDeviations = 2;  // of a normal distribution 95 % are within

std::string RateText(const ProgressFacts& facts) {
  const double seconds = InSeconds(facts.elapsed);
  const double rate =
      seconds > 0 ? static_cast<double>(facts.done_now()) / seconds : facts.tasks_per_s;
  if (rate <= 0) return "";
  return rate >= 10 ? absl::StrFormat("%.0f/s", rate) : absl::StrFormat("%.2g/s", rate);
}

// Whether a task has run for longer than those on which an estimate would rest.
bool IsOverdue(const ProgressFacts& facts) {
  return facts.longest_running >= kLongTaskMin &&
         InSeconds(facts.longest_running) > facts.run_seconds.max();
}

std::string RunningText(const ProgressFacts& facts) {
  const std::string running = absl::StrCat(facts.running, " running");
  if (facts.running == 0 || facts.run_seconds.count() == 0 || !IsOverdue(facts)) return running;
  return absl::StrCat(running, facts.running == 1 ? " for " : " for up to ",
                      ClockText(facts.longest_running));
}

// -k behind a slow task: otherwise the screen stays empty without a reason.
std::string HeldText(const ProgressFacts& facts) {
  if (facts.held == 0) return "";
  return absl::StrCat(facts.held, facts.held == 1 ? " output waits" : " outputs wait", " for task ",
                      facts.held_for);
}

std::string RangeText(const Eta& eta) {
  const std::string least = ClockText(eta.least);
  const std::string most = ClockText(eta.most);
  return least == most ? "" : absl::StrCat("(", least, " to ", most, ")");
}

std::string PercentText(const ProgressFacts& facts) {
  if (!facts.total.has_value() || *facts.total == 0) return "";
  const auto percent = 100 * static_cast<double>(facts.done) / static_cast<double>(*facts.total);
  return absl::StrFormat("%d%%", static_cast<int>(percent));
}

}  // namespace

Duration FromSeconds(double seconds) {
  constexpr double kMost = 1e12;  // seconds; more is no time that anybody waits for
  return Micros(static_cast<int64_t>(std::clamp(seconds, 0.0, kMost) * 1e6));
}

void Moments::Add(double value) {
  ++count_;
  const double off = value - mean_;
  mean_ += off / static_cast<double>(count_);
  max_ = std::max(max_, value);
  sum_of_squares_ += off * (value - mean_);
}

// The work that is left, spread over the slots. Its spread is that of the sum of the tasks to come,
// and of the mean that was learned from those that ended.
std::optional<Eta> EtaOf(const ProgressFacts& facts) {
  if (facts.eta.has_value()) return facts.eta;
  const uint64_t known = facts.run_seconds.count();
  if (!facts.total.has_value() || known < kTasksForEtaMin || *facts.total < facts.done) return {};
  if (IsOverdue(facts)) return {};
  const auto left = static_cast<double>(*facts.total - facts.done);
  const auto slots = static_cast<double>(std::max(facts.slots, 1u));
  // What the slots really get done in a second, overheads and all, where that is known better.
  const double by_clock = InSeconds(facts.elapsed) /
                          static_cast<double>(std::max<uint64_t>(facts.done_now(), 1)) * slots;
  const double each = std::max(facts.run_seconds.mean(), by_clock);
  const double likely = left * each / slots;
  const double spread =
      std::sqrt(facts.run_seconds.variance() * left * (1 + left / static_cast<double>(known))) /
      slots;
  return Eta{FromSeconds(likely), FromSeconds(likely - kBandDeviations * spread),
             FromSeconds(likely + kBandDeviations * spread)};
}

std::string ProgressLine(const ProgressFacts& facts, int columns, Colours colours) {
  // In the order in which they stand; the number says what is left out first.
  struct Part {
    int importance;
    std::string text;
    const char* colour = "";
  };
  const std::string done = facts.total.has_value()
                               ? absl::StrCat(facts.label, facts.done, "/", *facts.total)
                               : absl::StrCat(facts.label, facts.done, " done");
  const std::string failed = facts.failed > 0 ? absl::StrCat(facts.failed, " failed") : "";
  // Why it stands still matters more than when it would be over if it did not.
  const bool stands = !facts.waiting.empty();
  const auto room = static_cast<size_t>(std::max(columns, 0));
  const size_t before = done.size() + kGap + failed.size() + (failed.empty() ? 0 : kGap);
  const std::string why = facts.waiting.substr(0, room - std::min(room, before));
  const std::optional<Eta> eta = stands ? std::nullopt : EtaOf(facts);
  const std::array<Part, 9> parts = {{
      {9, done},
      {3, PercentText(facts)},
      {8, failed, kRed},
      {5, RunningText(facts)},
      {4, stands ? "" : RateText(facts)},
      {7, eta.has_value() ? absl::StrCat("ETA ", ClockText(eta->likely)) : ""},
      {2, eta.has_value() ? RangeText(*eta) : ""},
      {6, stands ? "" : HeldText(facts)},
      {6, why, kYellow},
  }};
  std::string line;
  for (int least = 0; least <= 9; ++least) {
    line.clear();
    std::string coloured;
    for (const Part& part : parts) {
      if (part.importance < least || part.text.empty()) continue;
      const std::string gap(line.empty() ? 0 : kGap, ' ');
      absl::StrAppend(&line, gap, part.text);
      absl::StrAppend(&coloured, gap, part.colour, part.text, *part.colour == 0 ? "" : kPlain);
    }
    if (static_cast<int>(line.size()) > columns) continue;
    return colours == Colours::kAnsi ? coloured : line;
  }
  return line.substr(0, static_cast<size_t>(std::max(columns, 0)));
}

}  // namespace fanmill::cli
