// The one line that tells a person how a batch goes on, as long as it fits. Pure.
#ifndef FANMILL_LIB_TERMINAL_PROGRESS_LINE_H_
#define FANMILL_LIB_TERMINAL_PROGRESS_LINE_H_

#include <cstdint>
#include <optional>
#include <string>

#include "lib/core/instant.h"

namespace fanmill::cli {

// Count, mean, spread and maximum of values as they come, none below 0 (Welford, Technometrics
// 1962).
class Moments {
 public:
  void Add(double value);
  uint64_t count() const { return count_; }
  double mean() const { return mean_; }
  double max() const { return max_; }
  double variance() const { return count_ < 2 ? 0 : sum_of_squares_ / double(count_ - 1); }

 private:
  uint64_t count_ = 0;
  double mean_ = 0;
  double max_ = 0;
  double sum_of_squares_ = 0;
};

// When it will be over: the likely time from now, and a band around it.
struct Eta {
  Duration likely{0};
  Duration least{0};
  Duration most{0};
};

Duration FromSeconds(double seconds);  // for an Eta; it is never negative

struct ProgressFacts {
  uint64_t done = 0;    // ended, in whatever way
  uint64_t before = 0;  // of these: in an earlier part of the run, so they tell nothing of the pace
  uint64_t failed = 0;
  std::optional<uint64_t> total;  // once it is known
  uint32_t running = 0;
  Duration longest_running{0};  // how long the oldest of these has run
  uint32_t slots = 1;
  Duration elapsed{0};
  Moments run_seconds;        // of tasks that ended
  std::string waiting;        // why nothing more is handed out; empty: it is
  bool is_sink_full = false;  // that is the reason
  uint64_t held = 0;          // -k: outputs that wait for that of an earlier task,
  uint64_t held_for = 0;      // by its number
  std::string label;          // stands before the figures
  // A cluster's batch has these two instead of `elapsed` and `run_seconds`.
  std::optional<Eta> eta;
  double tasks_per_s = 0;

  uint64_t done_now() const { return done - before; }
};

// The band holds 19 times of 20 if the tasks to come are like those that ended. Returns nothing
// while a task has run for longer than any that ended, because its end is then unknown.
std::optional<Eta> EtaOf(const ProgressFacts& facts);

enum class Colours { kNone, kAnsi };

// At most `columns` wide: what matters least is left out first. Colours take no columns.
std::string ProgressLine(const ProgressFacts& facts, int columns, Colours colours = Colours::kNone);

}  // namespace fanmill::cli

#endif  // FANMILL_LIB_TERMINAL_PROGRESS_LINE_H_
