#include "lib/daemon/server_state.h"

#include <spdlog/spdlog.h>

#include "absl/strings/str_cat.h"
#include "lib/daemon/daemon.h"
#include "lib/net/trace.h"
#include "lib/os/cleaner.h"

namespace fanmill {
namespace {

void LogMended(const std::string& folder) {
  spdlog::warn("event=state text={}",
               Quoted("the file identity or lock in " + folder +
                      " was deleted or replaced, and has been created again"));
}

}  // namespace

absl::StatusOr<std::unique_ptr<ServerState>> ServerState::Open(const DaemonFlags& flags) {
  const std::string folder = flags.state + "/" + flags.role;
  Witness witness(flags.witness.empty() ? flags.state + kWitnessFolder : flags.witness, flags.state,
                  flags.role, flags.journal);
  absl::Status usable = CheckNoBackup(flags.state);
  if (!usable.ok()) return usable;
  if (const FileLoss loss = witness.FindLoss(); loss.exists()) {
    if (!flags.accepts_loss) {
      return absl::UnavailableError(
          absl::StrCat(loss.text,
                       "; put the files back, or use fanmill restore. To start without the lost "
                       "data, pass --accept-loss once"));
    }
    spdlog::error("event=files_lost text={}", Quoted(loss.text));
    usable = witness.AcceptLoss();
  } else if (witness.LacksIdentity()) {
    usable = witness.RestoreIdentity();
    if (usable.ok()) LogMended(folder);
  }
  if (!usable.ok()) return usable;
  absl::StatusOr<StateDirectory> directory = StateDirectory::Open(folder);
  if (!directory.ok()) return directory.status();
  std::unique_ptr<ServerState> state(new ServerState(*std::move(directory), std::move(witness)));
  state->hold_ = HoldFolder(flags.state);
  if (InodeAt(flags.state + kTemporaryMark) == 0) {
    KeepTopIfTemporary(flags.state);
    KeepFolder(folder);
  }
  return state;
}

void ServerState::OnChecked(FileLoss loss) {
  const bool is_first = !found_.has_value();
  if (is_first) witness_.RecordStart(directory_.IdentityText());
  if (loss.kind != FileLoss::Kind::kOpen) {
    const absl::StatusOr<bool> mended = directory_.Mend();
    if (mended.value_or(false)) LogMended(directory_.path());
    if (!mended.ok()) loss = {FileLoss::Kind::kPart, std::string(mended.status().message())};
  }
  // A change counts at its second check, so that no new file disturbs a deliberate `rm -r`.
  const bool is_steady = std::exchange(found_, loss) == loss;
  if (!is_first && (!is_steady || loss == reported_)) return;
  if (loss.exists()) spdlog::error("event=files_lost text={}", Quoted(loss.text));
  // Another cluster may have begun under the same path.
  if (witness_.MayBeOf(directory_.IdentityText())) witness_.RecordLoss(loss);
  const std::lock_guard lock(mutex_);
  reported_ = std::move(loss);
}

std::string ServerState::LossText() const {
  const std::lock_guard lock(mutex_);
  return reported_.text;
}

}  // namespace fanmill
