// Replacer: makes room for the files of one task. It deletes only what a task has written, and sets
// all else aside in .fanmill/replaced. Each error has a FileFault.
#ifndef FANMILL_CLI_PIPELINE_DRIVER_REPLACER_H_
#define FANMILL_CLI_PIPELINE_DRIVER_REPLACER_H_

#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "cli/pipeline/driver/product_book.h"

namespace fanmill::pipeline {

class Replacer {
 public:
  // The book outlives it.
  Replacer(ProductBook& book, NodeId task) : book_(book), task_(task) {}

  // Removes any file or returned link that stands where the path needs a folder.
  absl::Status ClearFolders(const std::string& path);
  // Afterwards, `next` may replace whatever is at its path. Returns the version of the old file if
  // it has the same bytes. Of the stamp of `next`, only the size counts.
  absl::StatusOr<std::optional<FileVersion>> MakeRoom(const FileAt& next);
  // Removes the file, link or folder.
  absl::Status Clear(const std::string& path) { return Remove(path, path); }

  // The regular files that it has deleted.
  const FileSet& deleted() const { return deleted_; }

 private:
  absl::Status Remove(const std::string& top, const std::string& product);
  absl::Status SetAside(const std::string& path, const std::string& top);
  std::string Whole(const std::string& path) const { return PathIn(book_.folder(), path); }

  ProductBook& book_;
  const NodeId task_;
  FileSet deleted_;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_CLI_PIPELINE_DRIVER_REPLACER_H_
