// NeedsUse compares the use of CPUs and memory with the needs of a batch, and proposes smaller
// needs. It assumes that the next run has tasks like these.
#ifndef FANMILL_LIB_REPORT_NEEDS_USE_H_
#define FANMILL_LIB_REPORT_NEEDS_USE_H_

#include <cstdint>
#include <string>

#include "lib/report/timing_report.h"

namespace fanmill {

// Each text is empty if the batch has no such need, or if the use is not known.
struct NeedsUse {
  std::string cpus;     // "31 % of 4 CPUs"
  std::string memory;   // "at most 6.2 GiB of 16 GiB"
  std::string options;  // "--cpus 2 --memory 8G"; empty: no smaller needs would do
};

NeedsUse NeedsUseOf(const TimingReport& report);

// Adds a fifth to the peak, and rounds up to a size of the series 1G, 1536M, 2G, 3G, 4G, 6G.
uint64_t MemoryFor(uint64_t peak_bytes);

}  // namespace fanmill

#endif  // FANMILL_LIB_REPORT_NEEDS_USE_H_
