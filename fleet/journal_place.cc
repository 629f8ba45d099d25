#include "fleet/journal_place.h"

#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <system_error>
#include <vector>

#include "absl/strings/str_cat.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/journal/disk.h"
#include "lib/os/own_directory.h"
#include "lib/os/process.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {

namespace {

std::string LossesWithCure(const std::string& state, const std::vector<fleet::ServerLoss>& losses) {
  const Problem problem = ProblemOfLosses(state, losses);
  return absl::StrCat(problem.text, ". To fix: ", problem.advice);
}

}  // namespace

absl::Status PlaceJournals(const fleet::ClusterRecord& record, const std::string& last_machine,
                           fleet::ClusterSettings& settings, fleet::Plan& plan) {
  if (DiskAt(record.state()).kind != DiskKind::kNetwork) return absl::OkStatus();
  const absl::StatusOr<std::string> id = record.Id();
  if (!id.ok()) return id.status();
  plan.journals = fleet::LocalJournals(record.state(), *id);
  for (const std::string& folder : {LocalState(record.state()), plan.journals}) {
    if (absl::Status own = MakeOwnDirectory(folder); !own.ok()) return own;
  }
  for (const char* role : {"/controller", "/ventilator", "/sink"}) {
    const std::string link = record.state() + role;
    rmdir(link.c_str());  // a failed start of an earlier version leaves an empty directory
    std::error_code error;
    const std::string target = std::filesystem::read_symlink(link, error);
    if (!error && target != plan.journals + role) unlink(link.c_str());
    if (symlink((plan.journals + role).c_str(), link.c_str()) != 0 && errno != EEXIST) {
      return UnusableState(record.state(), errno);
    }
  }
  if (!record.Running().empty()) return absl::OkStatus();
  Say(absl::StrCat(record.state(),
                   " is on a network file system, so tasks and results are stored "
                   "on this machine, in ",
                   plan.journals));
  Say("a system may empty that folder; for a cluster that lasts, set FANMILL_STATE to a folder on "
      "a lasting local disk");
  if (!last_machine.empty() && last_machine != HostName()) {
    Say(absl::StrCat("the batches of the last cluster are on ",
                     Printable(last_machine, kNameBytesMax),
                     "; to continue or read them: fanmill down, then fanmill up on that machine"));
  }
  settings.journal_machine = HostName();
  return absl::OkStatus();
}

absl::Status CheckJournals(const fleet::ClusterRecord& record, bool accepts_loss) {
  const std::vector<fleet::ServerLoss> losses = fleet::FindLosses(record.state());
  if (HasLoss(losses, FileLoss::Kind::kOpen) ||
      (!accepts_loss && HasLoss(losses, FileLoss::Kind::kJournal))) {
    return absl::FailedPreconditionError(LossesWithCure(record.state(), losses));
  }
  for (const auto& [role, witness, loss] : losses) {
    if (loss.kind != FileLoss::Kind::kJournal) continue;
    if (absl::Status accepted = witness.AcceptLoss(); !accepted.ok()) return accepted;
    Say(absl::StrCat(loss.text, "; the ", role, " starts without the lost data"));
  }
  return absl::OkStatus();
}

bool PrintLosses(const std::string& state) {
  const std::vector<fleet::ServerLoss> losses = fleet::FindLosses(state);
  if (!losses.empty()) Say(LossesWithCure(state, losses));
  return !losses.empty();
}

}  // namespace fanmill::cli
