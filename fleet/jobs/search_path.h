// Removes the folders of `fanmill as-slurm` from a PATH, so that a fleet finds the real Slurm.
#ifndef FANMILL_FLEET_JOBS_SEARCH_PATH_H_
#define FANMILL_FLEET_JOBS_SEARCH_PATH_H_

#include <string>
#include <vector>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"

namespace fanmill::fleet {

inline constexpr char kAsSlurmSuffix[] = ".as-slurm";  // of each such folder

inline std::string WithoutAsSlurm(const std::string& path) {
  std::vector<std::string> folders = absl::StrSplit(path, ':');
  std::erase_if(folders,
                [](const std::string& folder) { return folder.ends_with(kAsSlurmSuffix); });
  return absl::StrJoin(folders, ":");
}

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_JOBS_SEARCH_PATH_H_
