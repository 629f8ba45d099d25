// The cgroups of a process, in version 1, 2 or both (cgroups(7)).
#ifndef FANMILL_LIB_OS_CGROUP_H_
#define FANMILL_LIB_OS_CGROUP_H_

#include <string>
#include <vector>

namespace fanmill {

inline constexpr char kCgroupMount[] = "/sys/fs/cgroup";

// Returns the text of /proc/self/cgroup.
std::string OwnCgroups();

// Returns the folders whose limits for a controller, such as "cpu", may apply: those of the groups
// in `memberships`, and all above them. Some may not exist: in a container, a group's path is often
// that of the host, and only the mount itself is the container's own.
std::vector<std::string> CgroupFolders(const std::string& memberships, const std::string& mount,
                                       const std::string& controller);

}  // namespace fanmill

#endif  // FANMILL_LIB_OS_CGROUP_H_
