#include "worker/process/tree_usage.h"

#include <linux/kcmp.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include <charconv>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "lib/os/file.h"
#include "lib/os/kin.h"
#include "lib/os/process_stat.h"
#include "worker/process/podman.h"

namespace fanmill {
namespace {

// If all other processes together have less than this part of the largest, as a shell beside its
// program has, their shared pages are not worth a walk through the page tables.
constexpr uint64_t kNegligiblePart = 32;

// Returns the first bytes of /proc/PID/NAME, or "" if the file cannot be read. After a pthread_exit
// of the main thread, only the files of the other threads show the memory.
std::string ReadMemoryFile(pid_t pid, const char* name) {
  const auto lacks_memory = [](const std::string& text) {
    return text.empty() || text.starts_with("0 ") || text.find("\nState:\tZ") != text.npos;
  };
  const std::string folder = "/proc/" + std::to_string(pid) + "/";
  std::string text = SmallFileText(folder + name);
  if (!lacks_memory(text) || !StatOf(pid).IsDead()) return text;
  for (const pid_t thread : ThreadsOf(pid)) {
    text = SmallFileText(folder + "task/" + std::to_string(thread) + "/" + name);
    if (!lacks_memory(text)) break;
  }
  return text;
}

// Returns the number that follows the first `label` and any spaces.
std::optional<uint64_t> NumberAfter(std::string_view text, std::string_view label) {
  const size_t found = text.find(label);
  if (found == text.npos) return std::nullopt;
  const size_t at = std::min(text.find_first_not_of(" \t", found + label.size()), text.size());
  uint64_t number = 0;
  const auto parsed = std::from_chars(text.data() + at, text.data() + text.size(), number);
  return parsed.ec == std::errc() ? std::optional(number) : std::nullopt;
}

uint64_t ResidentKib(std::string_view statm) {
  return NumberAfter(statm, " ").value_or(0) * static_cast<uint64_t>(sysconf(_SC_PAGESIZE) / 1024);
}

// Pss divides each page among the processes that map it. The kernel may lack smaps_rollup, and
// refuses it for a program that runs with other privileges.
uint64_t ProportionalKib(pid_t pid) {
  const std::optional<uint64_t> pss = NumberAfter(ReadMemoryFile(pid, "smaps_rollup"), "\nPss:");
  return pss.has_value() ? *pss : ResidentKib(ReadMemoryFile(pid, "statm"));
}

// A child uses the memory of its parent between vfork and exec. If kcmp is refused, as in many
// containers, the state of the parent has to do: it waits uninterruptibly meanwhile.
bool HasMemoryOfParent(const Kin& kin) {
  const long order = syscall(SYS_kcmp, kin.pid, kin.parent, KCMP_VM, 0, 0);
  return order >= 0 ? order == 0 : StatOf(kin.parent).state == 'D';
}

// Two lower bounds for the memory that counts for --memory. Only the shares of processes add up.
struct MemoryPart {
  uint64_t share_kib = UINT64_MAX;
  uint64_t anonymous_kib = UINT64_MAX;
};

MemoryPart MemoryPartOf(const Kin& kin) {
  if (kin.parent != getpid() && HasMemoryOfParent(kin)) return {0, 0};
  const std::string sums = ReadMemoryFile(kin.pid, "smaps_rollup");
  // The kernel refuses the file, so the process may share all its pages.
  if (sums.empty()) return {0, BoundMemory({kin}).least};
  const auto kib = [&sums](const char* label) { return NumberAfter(sums, label).value_or(0); };
  const auto in_use = [lazy = kib("\nLazyFree:")](uint64_t all) {
    return all - std::min(all, lazy);
  };
  // Older kernels do not divide Pss by the kind of page.
  const std::optional<uint64_t> divided = NumberAfter(sums, "\nPss_Anon:");
  const uint64_t pss =
      divided.has_value() ? *divided : std::min(kib("\nPss:"), BoundMemory({kin}).most);
  const uint64_t anonymous = in_use(kib("\nAnonymous:"));
  // After a fork, LazyFree has pages in full that Pss has in part. They must not hide written ones.
  const uint64_t written = std::min({pss, anonymous, kib("\nPrivate_Dirty:")});
  return {std::max(in_use(pss), written) + kib("\nPss_Shmem:"), anonymous};
}

}  // namespace

Duration ThreadCpuTime() {
  timespec time{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  return Seconds(time.tv_sec) + Micros(time.tv_nsec / 1000);
}

AttemptUsage SampleTree(pid_t child, AttemptUsage before) {
  const ProcessStat first = StatOf(child);
  if (first.parent != getpid()) return before;
  // Parents come first, so a child that is reaped meanwhile does not count twice.
  uint64_t ticks = first.cpu_ticks;
  std::map<pid_t, std::string> statms = {{child, ReadMemoryFile(child, "statm")}};
  bool has_podman = IsPodman(child);
  const auto add = [&](const Kin& kin) {
    has_podman = has_podman || IsPodman(kin.pid);
    ticks += StatOf(kin.pid).cpu_ticks;
    std::string statm = ReadMemoryFile(kin.pid, "statm");
    const auto parent = statms.find(kin.parent);
    if (parent != statms.end() && parent->second == statm && HasMemoryOfParent(kin)) return;
    statms[kin.pid] = std::move(statm);
  };
  WalkKin(child, add);
  if (has_podman) std::ranges::for_each(ContainersOf(child, AdoptedMonitors()), add);
  uint64_t sum = 0;
  uint64_t largest = 0;
  for (const auto& [pid, statm] : statms) {
    sum += ResidentKib(statm);
    largest = std::max(largest, ResidentKib(statm));
  }
  if (sum > before.peak_kib && sum - largest > largest / kNegligiblePart) {
    sum = 0;
    for (const auto& [pid, statm] : statms) sum += ProportionalKib(pid);
  }
  const Duration cpu = Micros(static_cast<int64_t>(ticks) * 1'000'000 / sysconf(_SC_CLK_TCK));
  before.RaiseTo({cpu, std::max(sum, largest)});
  return before;
}

MemoryBounds BoundMemory(const std::vector<Kin>& processes) {
  MemoryBounds bounds;
  for (const Kin& kin : processes) {
    const std::string status = ReadMemoryFile(kin.pid, "status");
    const std::optional<uint64_t> anonymous = NumberAfter(status, "\nRssAnon:");
    bounds.least = std::max(bounds.least, anonymous.value_or(0));
    // A long list of groups can push these lines out of the text.
    bounds.most += anonymous.has_value()
                       ? *anonymous + NumberAfter(status, "\nRssShmem:").value_or(0)
                       : ResidentKib(ReadMemoryFile(kin.pid, "statm"));
  }
  return bounds;
}

// If a process ends during a pass, its shared pages count for it and then again for the others. The
// second pass removes that: each process counts with the lower of its two figures.
uint64_t MemoryAbove(const std::vector<Kin>& processes, uint64_t limit_kib) {
  std::vector<MemoryPart> parts(processes.size());
  uint64_t sum = 0;
  for (int pass = 0; pass < 2; ++pass) {
    sum = 0;
    uint64_t largest = 0;
    for (size_t i = 0; i < processes.size(); ++i) {
      const MemoryPart now = MemoryPartOf(processes[i]);
      parts[i] = {std::min(parts[i].share_kib, now.share_kib),
                  std::min(parts[i].anonymous_kib, now.anonymous_kib)};
      sum += parts[i].share_kib;
      largest = std::max(largest, parts[i].anonymous_kib);
    }
    sum = std::max(sum, largest);
    if (sum <= limit_kib) return 0;
  }
  return sum;
}

}  // namespace fanmill
