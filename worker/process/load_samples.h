// Reads the samples for LoadEstimate from /proc and from the cgroups. The calls may block. They do
// not see a process whose parent has ended, except for a container of podman. R271
#ifndef FANMILL_WORKER_PROCESS_LOAD_SAMPLES_H_
#define FANMILL_WORKER_PROCESS_LOAD_SAMPLES_H_

#include <sys/types.h>

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "lib/os/process_stat.h"
#include "worker/process/load_estimate.h"

namespace fanmill {

inline constexpr uint32_t kSampledThreadsMax = 512;  // of one attempt

// Returns how many threads the whole host has for each of its CPUs, or 0 if it does not tell.
int64_t ThreadsPerCpu();

class AttemptSampler {
 public:
  // Samples a child of this process, with its descendants.
  AttemptSample Sample(pid_t child);
  // Returns the CPU time of this process, of its reaped children, and of the other children at
  // their last samples. It forgets the reaped ones.
  Duration SumUpCpuTime();

 private:
  struct Thread {
    ThreadTimes times;
    uint64_t major_faults = 0;
  };
  struct Tree {
    uint64_t began = 0;  // as in ProcessStat
    uint64_t cpu_ticks = 0;
    std::map<pid_t, Thread> threads = {};
  };
  struct Walk {
    const Tree& before;
    Tree now;
    AttemptSample sample = {};
    std::vector<pid_t> unvisited = {};

    void AddProcess(pid_t pid, const ProcessStat& stat);
    void AddThread(pid_t id, const std::string& folder, const ProcessStat& stat);
  };

  std::map<pid_t, Tree> trees_;  // by child
};

class HostSampler {
 public:
  // `cgroups` are the folders whose quotas may apply.
  explicit HostSampler(const std::vector<std::string>& cgroups, std::string proc = "/proc");

  // `own` is the result of SumUpCpuTime. The sample has no window at the first call, after a change
  // of the mask, or if the kernel gives no figures.
  HostSample Sample(Instant now, Duration own, const std::vector<uint32_t>& mask);

 private:
  struct Reading {
    Instant at{};
    Duration own{0};
    std::vector<uint32_t> mask;
    CpuTicks ticks;
    int64_t refaults = 0;
  };

  Duration TakeThrottled();

  const std::string proc_;
  std::map<std::string, Duration> throttled_;  // by file
  Reading last_;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_PROCESS_LOAD_SAMPLES_H_
