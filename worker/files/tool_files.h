// ToolFiles: decides which files in a tool's folder belong to its process, and not to a task. These
// are the files of its start, and those that it has open for writing. R184
#ifndef FANMILL_WORKER_FILES_TOOL_FILES_H_
#define FANMILL_WORKER_FILES_TOOL_FILES_H_

#include <memory>
#include <set>
#include <string>
#include <vector>

#include "lib/files/paths.h"
#include "worker/files/return_list.h"

namespace fanmill {

class ToolFiles {
 public:
  // Returns a token for a process. AwaitExit waits for the end of all tokens, but not for long.
  std::shared_ptr<void> NewProcess() const { return processes_; }
  void AwaitExit() const;

  void AddOfStart(const std::string& path) { of_start_.insert(path); }
  void Forget(const std::string& path) { of_start_.erase(path); }
  bool IsOfStart(const std::string& path) const { return of_start_.contains(path); }

  // Removes the tool's files from `found`, which has all that lies in `folder`. One stays there
  // with `is_in_use` if a pattern asks for it. `is_lenient` is as in EndedFolder.
  void SetApart(const std::string& folder, const SentCopies& copies, const ReturnPatterns& patterns,
                bool is_lenient, std::vector<FoundFile>& found);

 private:
  std::shared_ptr<void> processes_ = std::make_shared<char>();
  std::set<std::string> of_start_;  // with folders
  std::set<std::string> open_;      // after the last task
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_FILES_TOOL_FILES_H_
