// ResultDirectory: each task's outputs in files of their own, DIR/000/000017.out and .err for task
// 17, a thousand tasks to a folder; both are there also where the task wrote nothing. One line of
// DIR/index.jsonl for each task, in the order in which they ended, says what became of it; its
// files are whole when its line is there.
#ifndef FANMILL_BATCH_OUTPUT_RESULT_DIRECTORY_H_
#define FANMILL_BATCH_OUTPUT_RESULT_DIRECTORY_H_

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "batch/output/output_options.h"
#include "batch/output/stage.h"
#include "batch/output/task_words.h"
#include "batch/output/text_file.h"
#include "batch/output/written_tasks.h"
#include "lib/os/file.h"

namespace fanmill::cli {

inline constexpr char kResultIndex[] = "/index.jsonl";  // in the directory

class ResultDirectory final : public Stage {
 public:
  // Makes the directory where there is none; or continues it, in this round of the run.
  // kInvalidArgument: it is not empty, or no directory. kUnavailable: it cannot be made or written.
  // `words` outlives it.
  static absl::StatusOr<std::unique_ptr<ResultDirectory>> Open(const std::string& path,
                                                               const TaskWords& words,
                                                               uint32_t round = 0);

  // Removes the index of a start that came to nothing, so that the next one is not refused.
  ~ResultDirectory() override;

  absl::Status Take(const client::Result& result, const std::string* payload) override;
  absl::Status Flush(bool synced) override;

 private:
  ResultDirectory(std::string path, const TaskWords& words, bool goes_on, TextFile index,
                  WrittenTasks written)
      : path_(std::move(path)),
        words_(words),
        goes_on_(goes_on),
        unused_(!goes_on),
        index_(std::move(index)),
        written_(std::move(written)) {}

  absl::Status OpenFiles(uint64_t task);
  absl::Status Write(bool to_stderr, std::string_view text);
  std::string NameOf(uint64_t task, const char* extension) const;  // in the directory

  std::string path_;
  const TaskWords& words_;
  const bool goes_on_;
  bool unused_;  // nothing was taken yet, nor was that all
  TextFile index_;
  WrittenTasks written_;  // before
  std::string folder_;    // the last one that was made
  uint64_t task_ = 0;     // whose files are open, if any
  FileDescriptor out_;
  FileDescriptor err_;
};

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_OUTPUT_RESULT_DIRECTORY_H_
