// How close this process is to its limits of open files and of processes.
#ifndef FANMILL_LIB_OS_PROCESS_LIMITS_H_
#define FANMILL_LIB_OS_PROCESS_LIMITS_H_

#include <cstdint>
#include <optional>
#include <string>

namespace fanmill {

struct LimitUse {
  uint64_t used = 0;
  uint64_t max = 0;
  std::string cgroup = {};  // the folder of the cgroup that sets the limit; empty: it is a ulimit
};

LimitUse OpenFilesUse();

// Returns the limit on processes and threads that has the least room left, or nullopt if there is
// none. Leaves out the user's limit (ulimit -u) if the whole machine is far below it.
std::optional<LimitUse> ProcessesUse();
// The same for the cgroups alone. The arguments are those of CgroupFolders.
std::optional<LimitUse> CgroupProcessesUse(const std::string& memberships,
                                           const std::string& mount);

}  // namespace fanmill

#endif  // FANMILL_LIB_OS_PROCESS_LIMITS_H_
