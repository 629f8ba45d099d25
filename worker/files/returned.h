// Returned: the files of an attempt between its end and their delivery. They get no folder, because
// that costs more than a short task.
#ifndef FANMILL_WORKER_FILES_RETURNED_H_
#define FANMILL_WORKER_FILES_RETURNED_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "lib/files/content.h"
#include "worker/files/work_folder.h"

namespace fanmill {

struct Returned {
  explicit Returned(WorkRoot& within) : root(within) {}
  Returned(const Returned&) = delete;
  ~Returned() { Keep(); }

  std::string PathOf(int file) const { return prefix + "-" + std::to_string(file); }
  // Deletes the files.
  void Clear();
  // The files have arrived. With `awaits_result`, they stay for a later Clear or Keep.
  void OnArrived(bool awaits_result);
  // Moves the files to the kept ones, if they have a `kept_name`, and otherwise deletes them.
  void Keep();
  // Like Keep, for a run whose target has refused the files. Returns the advice how to fetch them,
  // or an empty text if they cannot be kept.
  std::string KeepUndelivered(const pb::Spec& spec, const std::string& target);
  // Sets `kept_name`, also for the worker that follows a dead one. R291
  void KeepAs(const std::string& name);

  uint64_t task = 0;
  uint64_t number = 0;  // as users see it
  bool has_failed = false;
  WorkRoot& root;
  const std::string prefix = root.NewName();
  pb::FileList list;  // Its files are not hashed yet, and its links have no PathOf.
  std::optional<std::string> value;
  std::string kept_name;
  std::function<void()> on_clear;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_FILES_RETURNED_H_
