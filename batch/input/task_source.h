// TaskSource: where the tasks of a batch come from: the lines of stdin or of a file, its rows or
// its JSON, values on the command line, or a range of numbers.
#ifndef FANMILL_BATCH_INPUT_TASK_SOURCE_H_
#define FANMILL_BATCH_INPUT_TASK_SOURCE_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "batch/input/array_range.h"
#include "batch/input/input_rules.h"
#include "batch/input/run_times.h"
#include "batch/input/task_values.h"
#include "batch/input/value_source.h"
#include "batch/options/batch_options.h"
#include "lib/client/batch_writer.h"
#include "lib/command/placeholders.h"
#include "lib/os/file.h"

namespace fanmill::cli {

// The value of a task of the sleep handler as it goes over the wire: microseconds. A person writes
// that number, or a duration such as 50ms.
absl::StatusOr<std::string> SleepValue(std::string_view text);

class TaskSource {
 public:
  struct Task {
    std::string_view payload;  // good until the next one
    std::optional<Duration> cost;
    std::string_view block;  // with --pipe, the task's whole stdin; valid as long as `payload`
  };
  // Called with each task just before it is added to the batch; tasks are numbered from 0.
  using OnTask = std::function<void(uint64_t number, const Task& task)>;

  // Reads ahead what must be known before a batch is opened, such as the names in the first line,
  // and completes the spec with it. Fails on a bad option, an unreadable file, a {name} that there
  // is not, and a first row that cannot be read. `rules`: of a run that is resumed, its own.
  // Prints how it reads a table that differs from the options, unless `is_quiet`.
  static absl::StatusOr<TaskSource> Open(const BatchOptions& options, pb::Spec& spec,
                                         InputRules rules = kNewestRules, bool is_quiet = false);

  // Gives each task its time in `times` as its cost, and a new task the median. It reads the input
  // up to the first task that has a time, and returns an error if no task has one.
  absl::Status Expect(RunTimes times);
  // The same for the joblog at `path`. `new_joblog` is the file of --joblog, which the caller must
  // not have emptied yet. If both are the same file, it may be missing or empty, so that the same
  // command line serves for the first run.
  absl::Status ExpectJoblog(const std::string& path, const std::string& new_joblog,
                            const pb::Spec& spec);
  // The same for a run that is resumed. The run may have rewritten the joblog, so nothing is an
  // error.
  void ExpectJoblogAgain(const std::string& path, const pb::Spec& spec);

  // Adds every task to the batch as fast as both sides go; of a range those that it does not have
  // yet. kCancelled once `interrupted`.
  absl::Status AddTo(client::BatchWriter& writer, const std::function<bool()>& interrupted,
                     const OnTask& on_task = nullptr);

  // Task by task, for those who open no batch. Waits up to `timeout`.
  absl::StatusOr<Got> Next(Duration timeout, Task& task);

  // Waits for the payload of one further task, which Next still returns in its turn. Returns
  // nullopt at the end, and at an error, which Next returns too. REQUIRES: the tasks have no
  // blocks.
  std::optional<std::string_view> Peek();

  // Where the last one stands, for a person: "line 3 of stdin".
  std::string Where() const { return taken_.has_value() ? taken_->where : source_->Where(); }

  // What there is none of, where there are no tasks.
  const std::string& if_empty() const { return if_empty_; }

  // When the tasks are no more than a range: AddTo adds it as such, and never calls `on_task`. The
  // payload of task t is first + t * step.
  const std::optional<ArrayRange>& range() const { return range_; }

 private:
  static constexpr size_t kLastValue = SIZE_MAX;

  struct Peeked {
    absl::StatusOr<Got> got;
    std::string payload;
    std::optional<Duration> cost;
    std::string where;
  };

  TaskSource() = default;
  absl::StatusOr<Got> ReadWithCost(Duration timeout, Task& task);
  absl::Status LookAhead();  // waits for the values of the next task, if there is one
  absl::Status TakeNames(std::vector<std::string>& names);  // reads them, if there are none yet
  absl::Status CheckFirst(const BatchOptions& options, const Recipe& recipe);
  absl::Status TakeCost(const BatchOptions& options, const Recipe& recipe);
  absl::StatusOr<Got> Read(Duration timeout, Task& task);
  absl::Status MakeTask(Task& task);
  Duration SizeOfFiles(const pb::Spec& spec);
  void NoteQuotes();
  absl::StatusOr<std::optional<Duration>> TakeCostOfTask();

  FileDescriptor file_;  // what source_ reads; none: stdin, or nothing
  std::unique_ptr<ValueSource> source_;
  OptionName name_of_ = AsTyped;
  std::string if_empty_;
  std::optional<ArrayRange> range_;
  bool plain_ = false;     // payloads are the values, and nothing is to be looked at
  bool sleep_ = false;     // values are durations
  bool commands_ = false;  // values are commands for /bin/sh, and are checked
  bool packed_ = false;
  std::optional<std::vector<std::string>> json_keys_;  // for a tool; empty: it gets an array
  bool may_be_quoted_ = false;                         // spreadsheets put some columns into quotes
  size_t values_needed_ = 0;          // by COMMAND, where that can only be told from the values
  std::optional<size_t> cost_index_;  // which value is the task's cost; kLastValue: and no more
  std::optional<pb::Spec> files_in_;  // with --expect size: it has the folders of the tasks
  bool lacked_file_ = false;          // a task has named no file, and a notice was printed
  std::optional<RunTimes> times_;
  std::deque<std::string> read_ahead_;  // payloads that Expect has read, and Next returns first
  std::deque<Peeked> peeked_;
  std::optional<Peeked> taken_;  // the last result of Next, if Peek had read it
  uint64_t returned_ = 0;        // tasks, counted only with `times_`
  std::vector<std::string_view> values_;
  bool looked_ahead_ = false;  // they are those of the next task
  std::string payload_;
};

// Remembers the payloads of its tasks while they are in flight: those of a range at once, all
// others by what is returned, for AddTo.
TaskSource::OnTask Remembering(const TaskSource& source, TaskValues& values);

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_INPUT_TASK_SOURCE_H_
