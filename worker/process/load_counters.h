// Parses the kernel's counters of load (proc(5), cgroups(7)). The functions are pure, and accept
// any text. No result is negative, and thousands of them can be added without an overflow. R271
#ifndef FANMILL_WORKER_PROCESS_LOAD_COUNTERS_H_
#define FANMILL_WORKER_PROCESS_LOAD_COUNTERS_H_

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "lib/core/instant.h"

namespace fanmill {

inline constexpr int64_t kLoadCounterMax = int64_t{1} << 51;

struct ThreadTimes {
  Duration ran{0};
  Duration queued{0};  // The kernel adds a wait for a CPU only when that wait ends.
};
// Parses /proc/PID/schedstat. Returns nullopt if the kernel has counted nothing.
std::optional<ThreadTimes> ParseSchedstat(std::string_view text);

struct CpuTicks {
  uint32_t cpus = 0;
  int64_t busy = 0;
  int64_t stolen = 0;
};
// Adds up the lines of /proc/stat for the CPUs of the mask. REQUIRES: the mask ascends.
CpuTicks ParseCpuTicks(std::string_view text, const std::vector<uint32_t>& mask);

// Parses cpu.stat of a cgroup, in version 1 or 2. The time is a sum over the CPUs.
std::optional<Duration> ParseThrottled(std::string_view text);

// Parses /proc/vmstat. The count grows when the kernel reads back a page that it had evicted.
int64_t ParseRefaults(std::string_view text);

}  // namespace fanmill

#endif  // FANMILL_WORKER_PROCESS_LOAD_COUNTERS_H_
