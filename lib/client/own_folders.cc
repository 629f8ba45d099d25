#include "lib/client/own_folders.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "lib/client/await.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/details/limits.h"

namespace fanmill::client {

std::string OwnFoldersText(Cluster& cluster, uint32_t batch) {
  const BriefPatience patience(cluster);
  return OwnFoldersText(cluster.ReportOf(batch).value_or(pb::BatchReport()).summary());
}

std::string OwnFoldersText(const pb::BatchSummary& summary) {
  const auto& hosts = summary.own_directory_hosts();
  if (hosts.empty()) return "";
  return absl::StrCat(
      Printable(absl::StrJoin(hosts, ", "), kOwnDirectoryHostsMax * kNameBytesMax),
      hosts.size() >= kOwnDirectoryHostsMax ? " and perhaps others" : "",
      hosts.size() == 1 ? " ran tasks in its own folder" : " ran tasks in their own folders",
      " instead of the submitter's directory, so written files stay there");
}

}  // namespace fanmill::client
