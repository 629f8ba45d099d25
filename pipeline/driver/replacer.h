// TaskReplacer: the Replacer for the files of one task. The record shows what tasks have written.
#ifndef FANMILL_PIPELINE_DRIVER_REPLACER_H_
#define FANMILL_PIPELINE_DRIVER_REPLACER_H_

#include <optional>
#include <string>

#include "absl/status/status.h"
#include "lib/transfer/replacer.h"
#include "pipeline/driver/product_book.h"

namespace fanmill::pipeline {

class TaskReplacer final : public Replacer {
 public:
  struct Old {
    bool is_in_the_way = false;
    std::optional<FileVersion> same = {};  // its version, if it has the new bytes
  };

  // The book outlives it.
  TaskReplacer(ProductBook& book, NodeId task)
      : Replacer(book.folder(), *book.Lock().mutex()), book_(book), task_(task) {}

  // Describes whatever is at the path of `next`. Of the stamp of `next`, only the size counts.
  Old Examine(const FileAt& next);
  // Afterwards, `next` may replace whatever is at its path.
  absl::Status MakeRoom(const FileAt& next) {
    return Examine(next).is_in_the_way ? Clear(next.path) : absl::OkStatus();
  }
  // The regular files that it has deleted.
  const FileSet& deleted() const { return deleted_; }

 private:
  absl::Status CheckRemoval(const std::string& path, const std::string& product) override {
    return book_.CheckRemoval(task_, path, product);
  }
  bool MayDelete(const std::string& path) override;
  bool IsLinkOfTask(const std::string& path) override;
  void OnSetAside(const std::string&, const std::string& new_path) override {
    book_.NoteSetAside(new_path);
  }

  ProductBook& book_;
  const NodeId task_;
  FileSet deleted_;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_DRIVER_REPLACER_H_
