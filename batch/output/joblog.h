// Joblog: a line for each task that ended, in the columns of GNU parallel's --joblog, as soon as it
// has ended. With usage, CpuTime and PeakMemory stand before Command; an unknown value is NA.
#ifndef FANMILL_BATCH_OUTPUT_JOBLOG_H_
#define FANMILL_BATCH_OUTPUT_JOBLOG_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "batch/output/output_options.h"
#include "batch/output/stage.h"
#include "batch/output/task_words.h"
#include "batch/output/text_file.h"
#include "batch/output/written_tasks.h"
#include "lib/core/instant.h"

namespace fanmill::cli {

class Joblog final : public Stage {
 public:
  // Time since 1970, to estimate a start that a result lacks. Without it, such a start is 0.
  using Calendar = std::function<Duration()>;
  static Duration SystemCalendar();

  // Replaces the file; or continues it, in this round of the run. `words` outlives it. A file that
  // is continued keeps the columns of its header, whatever `with_usage` is.
  static absl::StatusOr<std::unique_ptr<Joblog>> Open(const std::string& path,
                                                      const TaskWords& words,
                                                      Calendar now = SystemCalendar,
                                                      uint32_t round = 0, bool with_usage = false);

  absl::Status Take(const client::Result& result, const std::string* payload) override;
  absl::Status Flush(bool synced) override { return synced ? file_.Sync() : file_.Flush(); }

 private:
  Joblog(const TaskWords& words, TextFile file, WrittenTasks logged, Calendar now, bool with_usage)
      : words_(words),
        file_(std::move(file)),
        logged_(std::move(logged)),
        now_(std::move(now)),
        with_usage_(with_usage) {}

  const TaskWords& words_;
  TextFile file_;
  WrittenTasks logged_;  // before
  Calendar now_;
  bool with_usage_;
  uint64_t part_bytes_ = 0;  // of the task that is coming
};

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_OUTPUT_JOBLOG_H_
