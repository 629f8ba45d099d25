#include "worker/process/load_counters.h"

#include <algorithm>
#include <charconv>

namespace fanmill {
namespace {

constexpr uint64_t kNanosPerMicro = 1000;

// Removes the text through the next separator, and returns the part before that separator.
std::string_view TakeUntil(char separator, std::string_view& text) {
  const std::string_view part = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(part.size() + 1, text.size()));
  return part;
}

// Removes the next word, and returns its number in the unit, or 0 if it has none.
int64_t TakeCounter(std::string_view& line, uint64_t unit = 1) {
  const std::string_view word = TakeUntil(' ', line);
  uint64_t number = 0;
  std::from_chars(word.data(), word.data() + word.size(), number);
  return static_cast<int64_t>(std::min<uint64_t>(number / unit, kLoadCounterMax));
}

void AddCounter(std::string_view& line, int64_t& sum) {
  sum = std::min(sum + TakeCounter(line), kLoadCounterMax);
}

}  // namespace

std::optional<ThreadTimes> ParseSchedstat(std::string_view text) {
  ThreadTimes times;
  times.ran = Micros(TakeCounter(text, kNanosPerMicro));
  times.queued = Micros(TakeCounter(text, kNanosPerMicro));
  const int64_t turns = TakeCounter(text);
  return turns > 0 ? std::optional(times) : std::nullopt;
}

CpuTicks ParseCpuTicks(std::string_view text, const std::vector<uint32_t>& mask) {
  CpuTicks ticks;
  while (text.starts_with("cpu")) {
    std::string_view line = TakeUntil('\n', text).substr(3);
    if (line.starts_with(' ') || !std::ranges::binary_search(mask, TakeCounter(line))) continue;
    ++ticks.cpus;
    // The columns are user, nice, system, idle, iowait, irq, softirq and steal.
    int64_t idle = 0;
    for (const bool is_busy : {true, true, true, false, false, true, true}) {
      AddCounter(line, is_busy ? ticks.busy : idle);
    }
    AddCounter(line, ticks.stolen);
  }
  return ticks;
}

std::optional<Duration> ParseThrottled(std::string_view text) {
  while (!text.empty()) {
    std::string_view line = TakeUntil('\n', text);
    const std::string_view name = TakeUntil(' ', line);
    if (name == "throttled_usec") return Micros(TakeCounter(line));
    if (name == "throttled_time") return Micros(TakeCounter(line, kNanosPerMicro));
  }
  return std::nullopt;
}

int64_t ParseRefaults(std::string_view text) {
  int64_t pages = 0;
  while (!text.empty()) {
    std::string_view line = TakeUntil('\n', text);
    const std::string_view name = TakeUntil(' ', line);
    // Older kernels name the counter for files without the suffix.
    if (name == "pswpin" || name == "workingset_refault_file" || name == "workingset_refault")
      AddCounter(line, pages);
  }
  return pages;
}

}  // namespace fanmill
