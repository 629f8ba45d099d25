// FailedTasks: what the tasks that failed were made of, written as they fail, so that they can be
// run again though their batch is over and its input gone.
#ifndef FANMILL_CLI_LOCAL_FAILED_TASKS_H_
#define FANMILL_CLI_LOCAL_FAILED_TASKS_H_

#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "batch/output/text_file.h"
#include "proto/fanmill.pb.h"

namespace fanmill::cli {

struct FailedTask {
  uint64_t number = 0;  // what people call it
  std::string payload;
};

// The limit of a run whose failed tasks need another command line.
inline constexpr char kCommandLimit[] = "--";

// Returns the numbers of the tasks, for Spec.numbers.
v1::Ranges PackNumbers(const std::vector<FailedTask>& tasks);

// One of the writers of a run. A line for each task, so that a last one that is torn shows.
class FailedTasksFile {
 public:
  // Goes on with the file, or makes it.
  static absl::StatusOr<FailedTasksFile> Open(const std::string& path);

  absl::Status Add(uint64_t number, std::string_view payload);
  // Notes that the limit of an option such as "--memory" has stopped a task.
  absl::Status AddLimit(const std::string& option) { return file_.Append(option + "\n"); }
  absl::Status Flush(bool synced) { return synced ? file_.Sync() : file_.Flush(); }

  // Each task once, by their numbers.
  static absl::StatusOr<std::vector<FailedTask>> Read(const std::string& path);
  static std::set<std::string> ReadLimits(const std::string& path);

 private:
  explicit FailedTasksFile(TextFile file) : file_(std::move(file)) {}

  TextFile file_;
};

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_LOCAL_FAILED_TASKS_H_
