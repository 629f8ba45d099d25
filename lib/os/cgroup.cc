#include "lib/os/cgroup.h"

#include <algorithm>
#include <fstream>
#include <sstream>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace fanmill {
namespace {

void AddUpwards(const std::string& mount, std::string group, std::vector<std::string>& folders) {
  folders.push_back(mount);
  while (group.size() > 1) {
    folders.push_back(mount + group);
    group.resize(group.rfind('/') == std::string::npos ? 0 : group.rfind('/'));
  }
}

}  // namespace

std::string OwnCgroups() {
  std::ostringstream text;
  text << std::ifstream("/proc/self/cgroup").rdbuf();
  return text.str();
}

std::vector<std::string> CgroupFolders(const std::string& memberships, const std::string& mount,
                                       const std::string& controller) {
  std::vector<std::string> folders;
  for (const auto line : absl::StrSplit(memberships, '\n')) {  // "4:cpu,cpuacct:/a" or "0::/a"
    const std::vector<std::string> fields = absl::StrSplit(line, absl::MaxSplits(':', 2));
    if (fields.size() != 3) continue;
    const std::vector<std::string> controllers = absl::StrSplit(fields[1], ',');
    if (fields[1].empty()) {
      AddUpwards(mount, fields[2], folders);
      AddUpwards(mount + "/unified", fields[2], folders);
    } else if (std::ranges::count(controllers, controller) > 0) {
      AddUpwards(absl::StrCat(mount, "/", controller), fields[2], folders);
      AddUpwards(absl::StrCat(mount, "/", fields[1]), fields[2], folders);
    }
  }
  return folders;
}

}  // namespace fanmill
