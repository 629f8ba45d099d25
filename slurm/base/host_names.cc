#include "slurm/base/host_names.h"

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "fleet/hosts/host_list.h"

namespace fanmill::slurm {

absl::StatusOr<std::vector<std::string>> HostNamesIn(const std::string& list) {
  const auto items = absl::StrSplit(list, absl::ByAnyChar(", \t\n"), absl::SkipEmpty());
  std::vector<fleet::Host> hosts;
  if (absl::Status read = fleet::AppendHostList(absl::StrJoin(items, ","), hosts); !read.ok())
    return read;
  std::vector<std::string> names;
  names.reserve(hosts.size());
  for (const fleet::Host& host : hosts) names.push_back(host.name);
  return names;
}

}  // namespace fanmill::slurm
