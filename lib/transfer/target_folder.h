// TargetFolder: writes the files that tasks have returned. A file appears whole or not at all. It
// leaves the folder only through a link of the user that a pattern names. It replaces neither
// another task's file nor the user's edit of a sent one. Thread-safe. R185, R186
#ifndef FANMILL_LIB_TRANSFER_TARGET_FOLDER_H_
#define FANMILL_LIB_TRANSFER_TARGET_FOLDER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "lib/files/content.h"
#include "lib/os/file.h"
#include "lib/transfer/file_fault.h"
#include "lib/transfer/partial_file.h"
#include "lib/transfer/watch.h"

namespace fanmill {

// These describe the two kinds of conflict. `other` is the quoted path that the file has got.
std::string TwoTasksText(const std::string& path, uint64_t first, uint64_t later,
                         const std::string& other);
std::string EditedText(const std::string& path, uint64_t number, const std::string& other);

// Deletes the draft of this path, if a killed writer has left one.
void DeleteDeadDraft(const std::string& path, uint64_t number);

// It writes the bytes of a file to a descriptor, and may return TargetFolder::CannotWrite.
using FillFile = absl::FunctionRef<absl::Status(int fd)>;

class TargetFolder {
 public:
  // The place of a path, behind the links that are followed.
  struct Place {
    std::string base;  // the real path of the target, or the one to which a link has left it
    std::string below;
    FileDescriptor folder = FileDescriptor();  // has the last part
    std::string name = {};
  };
  // A file that has its bytes, but only a temporary name.
  struct Draft {
    pb::FileEntry file;
    uint64_t number;
    Place place;
    std::unique_ptr<PartialFile> partial = nullptr;
  };

  // With `is_synced`, a WriteGroup puts a file on the disk before it gets its name. `on_conflict`
  // gets a sentence for each conflict.
  TargetFolder(std::string path, bool is_synced,
               std::function<void(const std::string&)> on_conflict)
      : path_(std::move(path)), is_synced_(is_synced), on_conflict_(std::move(on_conflict)) {}

  // Creates the folder if it is missing. Checks that it is writable, and that the links which the
  // batch's patterns name can be followed.
  absl::Status Open(const pb::Spec& spec);
  // Call it before the list's files, to create the folders, and after them, to set their times.
  absl::Status WriteFolders(const pb::FileList& list, uint64_t number);
  // Returns null if nothing is left to do, as for a link. `number` is the task's, as users see it.
  // It calls the watch only while another writer has the temporary name. FileFault::kTarget: this
  // file cannot be written, but others may. REQUIRES: Open has succeeded, and the path is clean.
  absl::StatusOr<std::unique_ptr<Draft>> WriteDraft(const pb::FileEntry& file, uint64_t number,
                                                    const TransferWatch& watch, FillFile fill);
  absl::Status GiveName(Draft& draft);
  // For `fill`.
  absl::Status Append(const pb::FileEntry& file, int fd, std::string_view bytes) const;
  absl::Status CannotWrite(const std::string& path, int error) const;
  // Records that an earlier process has written the path for this task; 0: for an unknown one.
  void NoteWritten(const std::string& path, uint64_t number);
  // Makes the names of all files so far durable.
  absl::Status Sync();
  // Gives read-only folders their modes. They are writable until then, because tasks share them.
  void Close();
  const std::string& path() const { return path_; }
  bool is_synced() const { return is_synced_; }

 private:
  // The start of a pattern, before its first wildcard or placeholder.
  struct Named {
    std::string path;
    bool has_placeholder;
  };

  bool IsEdited(const pb::FileEntry& file, const Place& place) const;
  absl::Status WriteLink(const pb::FileEntry& file, uint64_t number, const Place& place,
                         bool is_edited);
  // Gives the new file its name, or one with a suffix if it differs from a file that has to stay.
  absl::Status Publish(const std::string& path, uint64_t number, const Place& place, bool is_edited,
                       absl::FunctionRef<bool()> differs,
                       absl::FunctionRef<bool(const std::string&)> rename);
  // A link that cannot be followed gives an error with this fault.
  absl::StatusOr<Place> FollowLinks(const pb::FileEntry& file, uint64_t number,
                                    FileFault fault = FileFault::kTarget);
  // Creates and opens the folder of the place. Returns 0, or an errno.
  static int OpenFolderOf(Place& place);
  bool IsNamed(const pb::FileEntry& file, std::string_view start) const;
  bool IsOfOtherTask(const std::string& path, uint64_t number);

  const std::string path_;
  const bool is_synced_;
  const std::function<void(const std::string&)> on_conflict_;
  std::string real_path_;
  bool is_origin_ = false;  // The batch's files may have been sent from here.
  std::vector<Named> named_;
  pb::Remotes remotes_;
  std::mutex mutex_;
  std::map<std::string, uint64_t> writers_;  // the task that has returned each path
  std::set<std::string> unsynced_;           // folders
  std::map<std::string, mode_t> read_only_;  // folders, with their modes for Close
};

}  // namespace fanmill

#endif  // FANMILL_LIB_TRANSFER_TARGET_FOLDER_H_
