// RunFolder: the last run of one pipeline, in the state directory. The commands and the driver
// communicate only through its files:
//   lock     held while a driver lives
//   summary  a Summary, which the driver replaces several times a second
//   cancel   asks the driver to cancel the run
// A submitted run has these too:
//   order, text     an Order, and a copy of the pipeline's file
//   batches         the BatchLog, until the run has ended
//   secrets         the submitter's variables, with the stages' secrets, until the run has ended
//   log             the messages of the driver
//   stdout, stderr  the output of tasks, while `submit --wait` prints it
// The folder `earlier` has the summary and the order of the last run before it that ran a task.
#ifndef FANMILL_PIPELINE_DRIVER_RUN_FOLDER_H_
#define FANMILL_PIPELINE_DRIVER_RUN_FOLDER_H_

#include <memory>
#include <set>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "lib/terminal/progress.h"
#include "pipeline/graph/record.h"

namespace fanmill::pipeline {

class RunFolder {
 public:
  explicit RunFolder(std::string path) : path_(std::move(path)) {}
  // `file` is absolute. The folder may be missing.
  static RunFolder Of(const std::string& state, const std::string& file);

  // Creates the folder. kInvalidArgument names the driver that has the lock.
  absl::StatusOr<FileDescriptor> Lock() const;
  bool HasDriver() const;

  // Returns the summary as it was written. kNotFound: the pipeline has no run.
  absl::StatusOr<rows::Summary> ReadSummary() const;
  absl::Status WriteSummary(const rows::Summary& summary) const;
  absl::StatusOr<rows::Order> ReadOrder() const;

  // Keeps the submitter's variables for a driver that another process restarts. R200, R237
  absl::Status SaveVariables(const std::vector<std::string>& entries) const;
  std::vector<std::string> ReadVariables() const;

  // Keeps the last run in Earlier() if it ran a task. A new run calls it before its first write,
  // and does not depend on its success. REQUIRES: the caller has the lock.
  void KeepReport() const;
  RunFolder Earlier() const { return RunFolder(File("earlier")); }

  const std::string& path() const { return path_; }
  std::string File(const char* name) const { return path_ + "/" + name; }
  bool Has(const char* name) const { return access(File(name).c_str(), F_OK) == 0; }
  void Remove(const char* name) const { unlink(File(name).c_str()); }
  // It keeps the content of an existing file.
  absl::Status Create(const char* name) const;

 private:
  std::string path_;
};

// Locks the pipeline in its own folder, against drivers with another state directory or machine.
// kInvalidArgument names the one that has the lock.
absl::StatusOr<FileDescriptor> LockProject(const std::string& file);

// Returns the path of the file that stops the tasks of a submitted run from writing to the
// pipeline's folder. It serves while their cluster cannot cancel them.
std::string FenceOf(const std::string& file);

inline bool HasEnded(const rows::Summary& summary) {
  return summary.state() >= rows::Summary::DONE;
}

// Returns the fields of a summary that stay the same while this process drives the run.
rows::Summary HeadOf(const rows::Order& order);

// Draws a row for each stage, or returns null if stderr is no terminal. The folder outlives it.
std::unique_ptr<cli::Progress> ShowProgress(const RunFolder& folder);

// Prints the closing lines, and returns the exit code.
int Conclude(const rows::Summary& summary);

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_DRIVER_RUN_FOLDER_H_
