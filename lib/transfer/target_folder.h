// TargetFolder: writes the files that tasks have returned. A file appears whole or not at all. It
// leaves the folder only through a link of the user that a pattern names. It overwrites only bytes
// that a task has written or was sent. Another task's file stays, and so does one that has changed
// after the submit. All else is set aside. Thread-safe. R185, R186
#ifndef FANMILL_LIB_TRANSFER_TARGET_FOLDER_H_
#define FANMILL_LIB_TRANSFER_TARGET_FOLDER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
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
#include "lib/transfer/written_marks.h"

namespace fanmill {

struct Stamp;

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
  // batch's patterns name can be followed. A spec without a time counts as submitted now. With
  // `has_record`, the caller knows what the tasks have written, and makes room with a Replacer.
  absl::Status Open(const pb::Spec& spec, bool has_record = false);
  // Sets the mark of the next files. REQUIRES: no draft exists.
  void SetMark(Mark mark) { next_mark_ = mark; }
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
  // Returns a sentence about the files that were set aside, or "".
  std::string Close();
  const std::string& path() const { return path_; }
  bool is_synced() const { return is_synced_; }

 private:
  class PlaceReplacer;
  // The fate applies to the file at a returned path, unless it equals the new one.
  enum class Fate : uint8_t { kReplaced, kCleared, kStays };
  // These nanoseconds in its time mark a returned link, because a link cannot have user attributes.
  static constexpr int kReturnedLinkNs = 326'400;
  // The start of a pattern, before its first wildcard or placeholder.
  struct Named {
    std::string path;
    bool has_placeholder;
  };

  absl::Status WriteLink(const pb::FileEntry& file, uint64_t number, const Place& place);
  // Gives the new file its name, or one with a suffix if it differs from a file that has to stay.
  absl::Status Publish(const pb::FileEntry& file, uint64_t number, const Place& place,
                       absl::FunctionRef<bool(const std::string&)> differs,
                       absl::FunctionRef<bool(const std::string&)> rename);
  // A link that cannot be followed gives an error with this fault.
  absl::StatusOr<Place> FollowLinks(const pb::FileEntry& file, uint64_t number,
                                    FileFault fault = FileFault::kTarget);
  // Creates and opens the folder of the place. Returns 0, or an errno.
  static int OpenFolderOf(Place& place);
  bool IsNamed(const pb::FileEntry& file, std::string_view start) const;
  std::optional<uint64_t> WriterOf(const std::string& path);
  bool IsOfOtherTask(const std::string& path, uint64_t number) {
    return WriterOf(path).value_or(number) != number;
  }
  static bool MayBeReturnedLink(const std::string& path);

  // These are in target_replacement.cc.
  Fate FateOf(const pb::FileEntry& file, uint64_t number, const Place& place,
              const std::string& suffix = "");
  absl::Status Clear(const Place& place, const std::string& suffix, uint64_t number);
  // Like OpenFolderOf, but it also clears a file that is in the way.
  absl::Status MakeFolderOf(Place& place, const std::string& path, uint64_t number);
  Mark MarkAt(const std::string& path, const std::string& name, const Stamp& stamp);
  bool IsAfterSubmit(const Stamp& stamp) const;
  // These two return the permissions that the replacement of a file may have.
  static mode_t LimitOfMode(const struct stat& old);
  static mode_t InheritGroup(int fd, const std::string& old_path, const struct stat& old);
  std::string SetAsideText() const;

  const std::string path_;
  const bool is_synced_;
  const std::function<void(const std::string&)> on_conflict_;
  std::string real_path_;
  bool is_origin_ = false;  // The batch's files may have been sent from here.
  bool is_here_ = false;    // It is the current directory.
  int64_t submitted_us_ = 0;
  std::optional<WrittenMarks> marks_;  // absent: the caller has a record
  Mark next_mark_ = Mark::kResult;
  std::vector<Named> named_;
  pb::Remotes remotes_;
  std::recursive_mutex mutex_;
  std::map<std::string, uint64_t> writers_;  // the task that has returned each path
  std::set<std::string> unsynced_;           // folders
  std::map<std::string, mode_t> read_only_;  // folders, with their modes for Close
  uint64_t set_aside_ = 0;
  std::string first_aside_;
  std::set<std::string> aside_folders_;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_TRANSFER_TARGET_FOLDER_H_
