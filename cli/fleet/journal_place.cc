#include "cli/fleet/journal_place.h"

#include <unistd.h>

#include <cerrno>

#include "absl/strings/str_cat.h"
#include "cli/base/command.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/journal/disk.h"
#include "lib/os/own_directory.h"
#include "lib/os/process.h"

namespace fanmill::cli {

// Earlier versions have kept journals on Lustre and the like, so only NFS and its kind count.
std::string LocalJournals(const std::string& state, const std::string& cluster) {
  if (DiskAt(state).kind != DiskKind::kNetwork) return "";
  return absl::StrCat(LocalState(state), "/cluster-", cluster);
}

absl::Status PlaceJournals(const fleet::ClusterRecord& record, const std::string& last_machine,
                           fleet::ClusterSettings& settings, fleet::Plan& plan) {
  if (DiskAt(record.state()).kind != DiskKind::kNetwork) return absl::OkStatus();
  const absl::StatusOr<std::string> id = record.Id();
  if (!id.ok()) return id.status();
  plan.journals = LocalJournals(record.state(), *id);
  for (const std::string& folder : {LocalState(record.state()), plan.journals}) {
    if (absl::Status own = MakeOwnDirectory(folder); !own.ok()) return own;
  }
  for (const char* role : {"/controller", "/ventilator", "/sink"}) {
    const std::string link = record.state() + role;
    rmdir(link.c_str());  // a failed start of an earlier version leaves an empty directory
    if (symlink((plan.journals + role).c_str(), link.c_str()) != 0 && errno != EEXIST) {
      return UnusableState(record.state(), errno);
    }
  }
  if (!record.Running().empty()) return absl::OkStatus();
  Say(absl::StrCat(record.state(),
                   " is on a network file system, so tasks and results are stored "
                   "on this machine, in ",
                   plan.journals));
  if (!last_machine.empty() && last_machine != HostName()) {
    Say(absl::StrCat("the batches of the last cluster are on ",
                     Printable(last_machine, kNameBytesMax),
                     "; to continue or read them: fanmill down, then fanmill up on that machine"));
  }
  settings.journal_machine = HostName();
  return absl::OkStatus();
}

}  // namespace fanmill::cli
