// ScratchFolder: the private folder of one slot in one batch. It keeps the common files from task
// to task. After a task, one walk finds the changes, takes the returned files, and deletes the
// rest.
#ifndef FANMILL_WORKER_FILES_SCRATCH_FOLDER_H_
#define FANMILL_WORKER_FILES_SCRATCH_FOLDER_H_

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "absl/status/status.h"
#include "lib/files/paths.h"
#include "worker/files/file_supply.h"

namespace fanmill {

class ScratchFolder {
 public:
  // A tool must not change its files, so it gets links also to the large files of single tasks.
  ScratchFolder(WorkRoot& root, bool is_of_tool) : folder_(root), is_of_tool_(is_of_tool) {}

  // Puts the missing files in place, and creates the folders that the patterns need. `own` may be
  // null. kAborted: a source has changed since it was found.
  absl::Status Furnish(const std::shared_ptr<const Furnishing>& common, const Furnishing* own,
                       std::span<const PathPattern> patterns, const TransferWatch& watch);
  std::string path() const { return folder_.path() + "/work"; }
  std::string temporary() const { return folder_.path() + "/tmp"; }

  // Returns a common file that has changed behind its link, or null.
  const Source* ChangedLink() const;
  // Moves the files that the patterns match to `returned`, and deletes all else that a task has
  // written. An error names a file that cannot be returned.
  absl::Status Clear(std::span<const PathPattern> patterns, Returned& returned);

 private:
  struct Placed {
    Stamp stamp;  // of the name in the folder
    bool is_link = false;
    bool is_own = false;
  };
  struct Found {
    std::string path;
    Stamp stamp;
    const Placed* unchanged;  // null: new or changed
  };

  absl::Status Place(const Source& source, bool is_own, const TransferWatch& watch);
  absl::Status Copy(const Source& source, const std::string& to, const TransferWatch& watch) const;
  absl::Status MakeFolder(std::string_view folder);
  bool Walk(const std::string& folder, std::vector<Found>& found) const;
  absl::Status Take(std::vector<Found>& found, std::span<const PathPattern> patterns,
                    Returned& returned) const;
  absl::Status Move(Found& file, Returned& returned) const;
  void Restore(const std::vector<Found>& found);
  void Reset();
  absl::Status Error() const;

  WorkFolder folder_;
  bool is_of_tool_;
  std::shared_ptr<const Furnishing> common_;
  std::unordered_map<std::string, Placed> placed_;
  std::vector<std::string> own_paths_;
  std::optional<std::string> made_folder_;  // the last one
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_FILES_SCRATCH_FOLDER_H_
