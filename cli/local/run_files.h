// RunFiles: the files and the blocks of the tasks of `fanmill run`. A kept run logs the paths that
// its tasks have returned, so that a later part of it finds conflicts with them.
#ifndef FANMILL_CLI_LOCAL_RUN_FILES_H_
#define FANMILL_CLI_LOCAL_RUN_FILES_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "batch/options/input_files.h"
#include "lib/remote/publisher.h"
#include "lib/transfer/target_folder.h"
#include "worker/files/local_supply.h"

namespace fanmill::cli {

class RunFiles {
 public:
  struct Place {
    std::string return_to;  // empty: the directory of the tasks
    std::string kept;       // the folder of the run; empty: none
    bool is_synced;
    std::function<uint64_t(uint64_t task)> number_of;
  };

  explicit RunFiles(uint32_t tasks_at_once) : shelf_(tasks_at_once) {}

  // Checks the paths and the target, and completes the spec. REQUIRES: no task has started.
  absl::Status Begin(pb::Spec& spec, Place place);
  // `stop` is called when a file cannot be written, so that no more tasks start.
  void OnFailure(std::function<void()> stop) { stop_ = std::move(stop); }
  // Deletes the scratch folders, and closes the target. Returns the exit code of a run that would
  // end with `code`.
  int End(int code);

  BlockShelf& shelf() { return shelf_; }
  FileSupply& supply() { return supply_; }
  WorkRoot& root() { return root_; }

 private:
  absl::Status OpenLog(const std::string& path);
  absl::Status Deliver(const Errand& errand, const Returned& returned);
  absl::Status Publish(const Errand& errand, const Returned& returned);
  void OnConflict(const std::string& text);
  void Log(uint64_t number, const std::string& text);

  WorkRoot root_{DefaultCache()};
  BlockShelf shelf_;
  LocalSupply supply_{root_, shelf_, ListInputs, std::bind_front(&RunFiles::Deliver, this)};
  std::function<uint64_t(uint64_t)> number_of_;
  std::function<void()> stop_;
  std::optional<TargetFolder> target_;
  std::mutex mutex_;  // guards the creation of the publisher
  std::optional<Publisher> publisher_;
  FileDescriptor log_;
  std::atomic<bool> has_conflict_{false};
};

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_LOCAL_RUN_FILES_H_
