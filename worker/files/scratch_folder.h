// ScratchFolder: the private folder of one slot in one batch. It keeps the common files from task
// to task. After a task, one walk finds the changes, takes the returned files, and moves the
// rest to the kept files.
#ifndef FANMILL_WORKER_FILES_SCRATCH_FOLDER_H_
#define FANMILL_WORKER_FILES_SCRATCH_FOLDER_H_

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "lib/files/paths.h"
#include "worker/files/file_supply.h"
#include "worker/files/mapped_writes.h"
#include "worker/files/return_list.h"
#include "worker/files/sent_copy.h"
#include "worker/files/tool_files.h"

namespace fanmill {

class ScratchFolder {
 public:
  // The fate of the files that an attempt writes and does not return. R291
  struct Keeping {
    std::string name = {};       // as in KeptFiles; empty: they are deleted
    std::string tool_name = {};  // for the files that a tool leaves at its end
    std::vector<PathPattern> deleted = {};
    std::vector<PathPattern> checkpoints = {};
    std::string home = {};  // of a container; empty: none
  };

  // A tool keeps running in its folder. If it gets no Clear, Furnish checks its copies.
  ScratchFolder(WorkRoot& root, bool is_of_tool) : folder_(root), is_of_tool_(is_of_tool) {}
  ~ScratchFolder();

  // Puts the missing files in place, and creates the folders that the patterns need. `own` may be
  // null. kAborted: a source has changed since it was found.
  absl::Status Furnish(const Furnishing& common, const Furnishing* own,
                       const ReturnPatterns& patterns, const TransferWatch& watch);
  // Call it after Furnish, and before anything else writes into the folder.
  void Begin(Keeping keeping);
  // As ToolWorkplace::on_ready.
  std::shared_ptr<void> OnToolReady(bool lists_files);
  // A tool may write its last files when it exits. It waits for some seconds at most.
  void AwaitTool() const { tool_files_.AwaitExit(); }
  std::string path() const { return folder_.path() + "/work"; }
  std::string temporary() const { return folder_.path() + "/tmp"; }
  WorkRoot& root() const { return folder_.root(); }
  // Creates path() and temporary(), if they are missing.
  absl::Status MakeRoot();
  void ClearTemporary();
  // Returns the ruleset of the tasks, which also have these trees. REQUIRES: root() is confined.
  std::shared_ptr<const Ruleset> RulesetFor(const std::string& owner,
                                            std::vector<std::string> trees);
  // Returns true if the tool has never changed a common file. The next Furnish relies on the last
  // call, so that call has to follow the tool's last answer.
  bool CheckCommonCopies();
  bool is_changed_by_tool() const { return is_changed_by_tool_; }

  // Moves the files that the patterns match to `returned`, and removes all else that a task has
  // written. An error fails the task: it names a file that cannot return, or that no pattern
  // matches.
  absl::Status Clear(const pb::Spec& spec, const ReturnPatterns& patterns, bool has_succeeded,
                     Returned& returned);
  // These files lie in a checkpoint, so the next Clear need not keep them. R294
  void NoteSaved(std::map<std::string, Stamp> saved) { saved_ = std::move(saved); }
  void KeepHome();
  // Returns true if it has kept a file since the last call.
  bool TakeHasKept() { return std::exchange(has_kept_, false); }

 private:
  absl::Status PlaceFiles(const Furnishing& common, const Furnishing* own,
                          const ReturnPatterns& patterns, const TransferWatch& watch);
  absl::Status TakeFiles(const pb::Spec& spec, const ReturnPatterns& patterns, bool has_succeeded,
                         Returned& returned);
  void KeepFilesOfTool();
  void DropUsedCopies();
  void NoteMappedWrites();
  bool IsIntact(SentCopy& copy) const;
  absl::Status PlaceAll(const Furnishing& files, bool is_own, const TransferWatch& watch);
  absl::Status Place(const Source& source, bool is_own, const TransferWatch& watch);
  absl::Status PlaceLink(const pb::FileEntry& link);
  void KeepSpare(const std::string& from, SentCopy copy);
  std::optional<SentCopy> TakeSpare(const pb::FileEntry& entry, const std::string& to);
  absl::Status MakeFolder(std::string_view folder);
  bool Walk(const std::string& folder, std::vector<FoundFile>& found) const;
  void Restore(const std::vector<FoundFile>& found, const pb::FileList& returned);
  void KeepOrDelete(const std::string& file);
  void Reset();
  absl::Status Error() const;

  WorkFolder folder_;
  bool is_of_tool_;
  bool is_changed_by_tool_ = false;
  bool is_checked_ = false;  // The common copies were intact after the last task.
  mode_t default_mode_ = 0;  // of a new folder, by the umask
  SentCopies copies_;
  Keeping keeping_;
  std::shared_ptr<const Ruleset> ruleset_;  // Its rules are those of the present folders.
  std::vector<std::string> trees_;          // that it covers
  std::map<std::string, Stamp> saved_;
  bool is_labelled_ = false;
  bool has_kept_ = false;
  ToolFiles tool_files_;
  std::optional<MappedWrites> mapped_writes_;
  std::set<std::string> seen_contents_;                  // of a tool's large files of single tasks
  std::deque<std::pair<std::string, SentCopy>> spares_;  // with their paths, the oldest first
  std::optional<std::string> made_folder_;               // the last one
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_FILES_SCRATCH_FOLDER_H_
