#include "lib/journal/witness.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>

#include "absl/strings/str_cat.h"
#include "lib/journal/last_row.h"
#include "lib/journal/state_directory.h"
#include "lib/os/cleaner.h"
#include "lib/os/file.h"
#include "lib/os/own_directory.h"

namespace fanmill {

Witness::Witness(const std::string& folder, const std::string& state, const std::string& role,
                 const std::string& kind)
    : folder_(folder),
      file_(absl::StrCat(folder, "/", role)),
      server_folder_(absl::StrCat(state, "/", role)),
      journal_(absl::StrCat(server_folder_, "/", kind, ".db")) {}

// A starting server writes the witness last, so this function reads it first.
FileLoss Witness::FindLoss(bool has_run) const {
  const std::string last = SmallFileText(file_);
  if ((has_run || !last.empty() || LastRow::Of(journal_) > 0) && LacksJournal())
    return {FileLoss::Kind::kJournal, journal_ + " was deleted or emptied"};
  if (!StateDirectory::IsOlderOrOther(SmallFileText(server_folder_ + "/identity"), last)) return {};
  return {FileLoss::Kind::kJournal,
          server_folder_ + " was replaced by an older copy or by that of another cluster"};
}

absl::Status Witness::AcceptLoss() const {
  if (absl::Status restored = RestoreIdentity(); !restored.ok()) return restored;
  if (LacksJournal()) unlink((journal_ + "-last").c_str());
  unlink(file_.c_str());
  return absl::OkStatus();
}

absl::Status Witness::RestoreIdentity() const {
  if (!LacksIdentity()) return absl::OkStatus();
  if (absl::Status own = MakeOwnDirectory(server_folder_, MadeFor::kFanmill); !own.ok()) return own;
  return ReplaceFile(server_folder_ + "/identity", SmallFileText(file_));
}

bool Witness::LacksIdentity() const {
  return SmallFileText(file_).ends_with('\n') && InodeAt(server_folder_ + "/identity") == 0;
}

bool Witness::MayBeOf(const std::string& identity) const {
  return !StateDirectory::IsOlderOrOther(identity, SmallFileText(file_));
}

void Witness::RecordStart(const std::string& identity) const {
  if (!MakeOwnDirectory(folder_, MadeFor::kFanmill).ok()) return;
  KeepWithFolder(folder_);
  ReplaceFile(file_, identity, /*synced=*/false).IgnoreError();
}

void Witness::RecordLoss(const FileLoss& loss) const {
  const std::string path = file_ + ".loss";
  if (loss.exists()) {
    ReplaceFile(path, static_cast<char>(loss.kind) + (" " + loss.text), /*synced=*/false)
        .IgnoreError();
  } else {
    unlink(path.c_str());
  }
}

FileLoss Witness::RecordedLoss() const {
  const std::string text = SmallFileText(file_ + ".loss");
  if (text.size() < 2) return {};
  return {static_cast<FileLoss::Kind>(text[0]), text.substr(2)};
}

bool Witness::LacksJournal() const {
  struct stat status = {};
  return stat(journal_.c_str(), &status) == 0 ? status.st_size == 0 : errno == ENOENT;
}

}  // namespace fanmill
