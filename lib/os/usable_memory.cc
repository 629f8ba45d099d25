#include "lib/os/usable_memory.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <string_view>

#include "absl/strings/numbers.h"
#include "lib/core/limits.h"
#include "lib/os/cgroup.h"

namespace fanmill {
namespace {

// Returns 0 if the variable is not set, or is not a number.
uint64_t NumberInVariable(const char* name) {
  const char* const text = std::getenv(name);
  uint32_t number = 0;
  return text != nullptr && absl::SimpleAtoi(text, &number) ? number : 0;
}

// An older Slurm only lists the GPUs.
uint64_t SlurmGpuCount() {
  if (const uint64_t count = NumberInVariable("SLURM_GPUS_ON_NODE"); count > 0) return count;
  for (const char* name : {"SLURM_STEP_GPUS", "SLURM_JOB_GPUS", "CUDA_VISIBLE_DEVICES"}) {
    const char* const list = std::getenv(name);
    if (list != nullptr) return 1 + std::ranges::count(std::string_view(list), ',');
  }
  return 0;
}

// Slurm counts in MiB, and 0 means the whole node.
uint64_t SlurmMemory() {
  uint64_t mib = NumberInVariable("SLURM_MEM_PER_NODE");
  if (mib == 0) mib = NumberInVariable("SLURM_MEM_PER_GPU") * SlurmGpuCount();
  if (mib == 0) {
    mib = NumberInVariable("SLURM_MEM_PER_CPU") * NumberInVariable("SLURM_CPUS_ON_NODE");
  }
  return mib == 0 ? UINT64_MAX : std::min(mib, kMemoryBytesMax >> 20) << 20;
}

}  // namespace

uint64_t UsableMemory() {
  const uint64_t host =
      static_cast<uint64_t>(sysconf(_SC_PHYS_PAGES)) * static_cast<uint64_t>(sysconf(_SC_PAGESIZE));
  return std::min({host, CgroupMemory(OwnCgroups(), kCgroupMount), SlurmMemory(), kMemoryBytesMax});
}

uint64_t CgroupMemory(const std::string& memberships, const std::string& mount) {
  uint64_t least = UINT64_MAX;
  for (const std::string& folder : CgroupFolders(memberships, mount, "memory")) {
    // Without a limit, version 2 has the word "max", and version 1 has a huge number.
    for (const char* name : {"/memory.max", "/memory.high", "/memory.limit_in_bytes"}) {
      uint64_t bytes = 0;
      if (std::ifstream(folder + name) >> bytes) least = std::min(least, bytes);
    }
  }
  return least;
}

}  // namespace fanmill
