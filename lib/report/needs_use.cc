#include "lib/report/needs_use.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstdint>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "lib/core/count_text.h"
#include "lib/core/limits.h"
#include "lib/core/size_text.h"
#include "lib/report/figures.h"

namespace fanmill {
namespace {

constexpr double kCpuNoise = 0.05;  // A task that used 1.03 CPUs needs one.
constexpr uint64_t kProposedBytesMin = 64 << 20;

std::string SmallerOptions(const TimingReport& report) {
  // The use of the tasks that did not run to their end is not known.
  if (!report.ended || report.ok == 0 || report.ok < report.tasks) return "";
  const pb::Needs& needs = report.needs;
  std::vector<std::string> options;
  if (const auto& cpu = report.cpu; cpu.has_value() && !cpu->is_partial && cpu->run_us > 0) {
    const double enough =
        std::max(1.0, std::ceil(InSeconds(cpu->us) / InSeconds(cpu->run_us) - kCpuNoise));
    if (enough < needs.cpus()) options.push_back(absl::StrFormat("--cpus %.0f", enough));
  }
  if (report.memory.has_value() && report.memory_retries == 0) {
    const uint64_t enough = MemoryFor(report.memory->largest_bytes);
    const uint64_t most = needs.memory_max_bytes();
    if (enough < needs.memory_bytes()) {
      options.push_back("--memory " + FormatSize(enough) +
                        (most > needs.memory_bytes() ? "," + FormatSize(most) : ""));
    }
  }
  return absl::StrJoin(options, " ");
}

}  // namespace

uint64_t MemoryFor(uint64_t peak_bytes) {
  const uint64_t peak = std::min(peak_bytes, kMemoryBytesMax);
  const uint64_t wanted = std::max(peak + peak / 5, kProposedBytesMin);
  const uint64_t power = std::bit_ceil(wanted);
  return wanted <= power / 4 * 3 ? power / 4 * 3 : power;
}

NeedsUse NeedsUseOf(const TimingReport& report) {
  const pb::Needs& needs = report.needs;
  NeedsUse use{"", "", SmallerOptions(report)};
  if (needs.cpus() != 0 && report.cpu.has_value()) {
    use.cpus =
        absl::StrFormat("%.0f %% of %s", Percent(report.cpu->us, report.cpu->run_us * needs.cpus()),
                        CountText(needs.cpus(), "CPU"));
  }
  if (needs.memory_bytes() != 0 && report.memory.has_value()) {
    const uint64_t limit =
        std::max(needs.memory_bytes(), report.memory_retries > 0 ? needs.memory_max_bytes() : 0);
    const uint64_t peak = report.memory->largest_bytes;
    use.memory = peak <= limit
                     ? absl::StrCat("at most ", SizeText(peak), " of ", SizeText(limit))
                     : absl::StrCat("up to ", SizeText(peak), ", more than ", SizeText(limit));
  }
  return use;
}

}  // namespace fanmill
