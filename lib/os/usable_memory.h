// Decides how much memory this process and its children may use. It does not consider how much of
// that memory is in use. R164
#ifndef FANMILL_LIB_OS_USABLE_MEMORY_H_
#define FANMILL_LIB_OS_USABLE_MEMORY_H_

#include <cstdint>
#include <string>

namespace fanmill {

// Returns the least of the host's memory, the cgroup's limit and the memory of the Slurm job on
// this host, in bytes.
uint64_t UsableMemory();

// Returns the lowest memory limit of these cgroups and of those above them, or UINT64_MAX. The
// arguments are those of CgroupFolders.
uint64_t CgroupMemory(const std::string& memberships, const std::string& mount);

}  // namespace fanmill

#endif  // FANMILL_LIB_OS_USABLE_MEMORY_H_
