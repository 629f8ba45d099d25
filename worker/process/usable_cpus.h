// Finds the CPUs that this process may really use. Their number is the default number of slots.
#ifndef FANMILL_WORKER_PROCESS_USABLE_CPUS_H_
#define FANMILL_WORKER_PROCESS_USABLE_CPUS_H_

#include <sched.h>

#include <cstdint>
#include <string>
#include <vector>

namespace fanmill {

inline constexpr uint32_t kCpusMax = 1 << 16;

// Returns the ascending ids of the CPUs on which this thread may run, or none if they are unknown.
std::vector<uint32_t> AffinityMask();
// Returns the mask for sched_setaffinity. REQUIRES: the ids ascend.
std::vector<cpu_set_t> MaskOf(const std::vector<uint32_t>& ids);

// The CPUs of the affinity mask, or fewer where a cgroup's quota (rounded up) is less. At least 1.
int UsableCpus();

// The CPU quota, in CPUs, of the cgroups that `memberships` (the text of /proc/PID/cgroup) names,
// and of those above them, as mounted at `mount` (/sys/fs/cgroup); version 1, 2 or both.
// Infinity where there is none, or where it cannot be read.
double CpuQuota(const std::string& memberships, const std::string& mount);

}  // namespace fanmill

#endif  // FANMILL_WORKER_PROCESS_USABLE_CPUS_H_
