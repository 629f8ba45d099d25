#include "cli/local/run_files.h"

#include <fcntl.h>

#include <cerrno>
#include <fstream>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "batch/options/file_options.h"
#include "batch/options/input_files.h"
#include "batch/output/returned_files.h"
#include "lib/os/cleaner.h"
#include "lib/os/process.h"
#include "lib/terminal/command.h"
#include "lib/transfer/partial_file.h"
#include "lib/transfer/write_group.h"

namespace fanmill::cli {

absl::Status RunFiles::Begin(pb::Spec& spec, Place place) {
  absl::StatusOr<std::vector<std::string>> paths = TakeCommonPaths(spec);
  if (!paths.ok()) return paths.status();
  if (!paths->empty()) {
    if (absl::Status listed = ListInputs(spec, *paths).status(); !listed.ok()) return listed;
    spec.mutable_files()->mutable_common_paths()->Assign(paths->begin(), paths->end());
  }
  const absl::StatusOr<std::string> folder = TargetOf(spec, place.return_to);
  supply_.on_notice = [](const std::string& text) { Say(text); };
  supply_.SetPaths(*std::move(paths), folder.value_or(""));
  if (!folder.ok() || folder->empty()) return folder.status();
  if (absl::Status local = RefuseUrl("--return-to", *folder); !local.ok()) return local;
  if (!spec.has_numbers()) number_of_ = std::move(place.number_of);
  target_.emplace(*folder, place.is_synced, std::bind_front(&RunFiles::OnConflict, this));
  absl::Status opened = target_->Open(spec);
  return opened.ok() && !place.kept.empty() ? OpenLog(place.kept + "/returned") : opened;
}

// A record is a task's number, a blank, a path and a NUL. The number 0 has the text of a conflict.
// The path of a read-only folder ends with a slash.
absl::Status RunFiles::OpenLog(const std::string& path) {
  std::ifstream earlier(path);
  uint64_t number = 0;
  for (std::string text;
       earlier >> number && earlier.get() == ' ' && std::getline(earlier, text, '\0');) {
    has_conflict_ = has_conflict_ || number == 0;
    if (number == 0) {
      Say(text);
    } else if (!text.ends_with('/')) {
      target_->NoteWritten(text, number);
    } else {
      pb::FileList list;
      list.add_folders()->set_path(text.substr(0, text.size() - 1));
      list.mutable_folders(0)->set_mode(0555);
      target_->WriteFolders(list, number).IgnoreError();  // Only its mode is at stake.
    }
  }
  log_ = FileDescriptor(open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600));
  if (log_.get() < 0)
    return absl::UnavailableError(absl::StrCat("cannot write ", path, ": ", ErrorText(errno)));
  KeepWithFolder(path);
  return absl::OkStatus();
}

absl::Status RunFiles::Deliver(const Errand& errand, const Returned& returned) {
  const TransferWatch& watch = errand.watch;
  const uint64_t number = number_of_ ? number_of_(returned.number - 1) : returned.number;
  target_->WriteFolders(returned.list, number).IgnoreError();  // The second call reports it.
  absl::Status all = Publish(errand, returned);
  if (absl::IsCancelled(all)) return all;
  WriteGroup group(*target_);
  for (int i = 0; i < returned.list.files_size(); ++i) {
    const pb::FileEntry& file = returned.list.files(i);
    if (file.has_object()) continue;
    const auto fill = [&](int to) {
      const FileDescriptor from(open(returned.PathOf(i).c_str(), O_RDONLY | O_CLOEXEC));
      if (from.get() < 0) return root_.Error(errno);
      return CopyBytes(from.get(), to, watch) ? absl::OkStatus()
                                              : target_->CannotWrite(file.path(), errno);
    };
    const auto on_end = [&, path = file.path()](const absl::Status& written) {
      if (written.ok()) Log(number, path);
      all.Update(written);
    };
    all.Update(group.Write(file, number, watch, fill, {.on_end = on_end}));
    if (absl::Status goes_on = watch({}); !goes_on.ok()) return goes_on;
  }
  group.Settle();
  all.Update(target_->WriteFolders(returned.list, number));
  for (const pb::FileEntry& folder : returned.list.folders()) {
    if (folder.mode() != 0 && (folder.mode() & S_IWUSR) == 0) Log(number, folder.path() + "/");
  }
  all.Update(target_->Sync());
  if (!all.ok()) stop_();
  return all;
}

absl::Status RunFiles::Publish(const Errand& errand, const Returned& returned) {
  if (StagedIn(returned.list).empty()) return absl::OkStatus();
  if (const std::lock_guard lock(mutex_); !publisher_) {
    publisher_.emplace(
        ObjectStore(OwnRclone(), errand.spec.files().remote(), ObjectStore::Patience::kKeepsWork),
        errand.batch, std::bind_front(&RunFiles::OnConflict, this), Say);
  }
  return publisher_->Publish(returned.list, returned.number, errand.watch);
}

void RunFiles::OnConflict(const std::string& text) {
  has_conflict_ = true;
  Log(0, text);
  Say(text);
}

void RunFiles::Log(uint64_t number, const std::string& text) {
  if (log_.get() >= 0) WriteAll(log_.get(), absl::StrCat(number, " ", text) + '\0');
}

int RunFiles::End(int code) {
  root_.Remove();
  if (const std::string kept = root_.kept().Summary(); !kept.empty()) Say(kept);
  if (const std::lock_guard lock(mutex_); publisher_ && code <= kExitTaskFailed)
    publisher_->Finish();
  if (const std::string notice = target_ ? target_->Close() : ""; !notice.empty()) Say(notice);
  if (supply_.has_failed() && code == kExitCancelled) return kExitUnable;
  return ExitCodeWithFiles(code, has_conflict_, supply_.has_failed());
}

}  // namespace fanmill::cli
