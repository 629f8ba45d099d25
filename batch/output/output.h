// Output: what becomes of the results of a batch, as they come:
//
//   each result ---> joblog
//              ---> files of the results directory
//              ---> [ in order ] ---> text or JSON on stdout
//
// Of the rest that a result is for (counts, failures, halting) it knows nothing. Not thread-safe.
#ifndef FANMILL_BATCH_OUTPUT_OUTPUT_H_
#define FANMILL_BATCH_OUTPUT_OUTPUT_H_

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "batch/output/in_order.h"
#include "batch/output/output_options.h"
#include "batch/output/stage.h"
#include "batch/output/task_words.h"

namespace fanmill::cli {

class Output {
 public:
  // Prints nothing.
  explicit Output(TaskWords words = {}) : words_(std::move(words)) {}
  Output(const Output&) = delete;

  // Opens the files. kInvalidArgument: what was asked for does not go together, or the results
  // directory is in use. kUnavailable: a file or directory cannot be made.
  static absl::StatusOr<std::unique_ptr<Output>> Open(const OutputOptions& options,
                                                      TaskWords words = {},
                                                      OrderLimits limits = {});

  // Takes the next result of the reader. Here and below, an error is final: NobodyReads, or
  // kUnavailable, where the disk is full or stdout cannot be written.
  absl::Status Take(const client::Result& result);

  // Whether something that waited for its turn can be printed now; one piece of it. Whoever takes
  // on before nothing is due lets it pile up.
  bool Due() const { return order_ != nullptr && order_->Due(); }
  absl::Status Advance() { return order_->Advance(); }

  // What waits for its turn has reached its limit, so that no more should be taken until a result
  // for which all waits is at hand; it is taken nevertheless.
  bool Full() const { return order_ != nullptr && !Due() && order_->Full(); }
  std::string WhyFull() const { return order_ == nullptr ? "" : order_->WhyFull(words_); }

  // What was printed is seen now, and with OutputOptions::synced survives a crash of the machine as
  // far as it is in files.
  absl::Status Flush();
  // Something was taken that cannot be seen yet: it waits for its turn, or for the end of its task.
  bool HoldsBack() const { return in_task_ || (order_ != nullptr && order_->HoldsBack()); }
  // Outputs that wait for their turn.
  uint64_t held() const { return order_ == nullptr ? 0 : order_->held(); }
  // Copies them into files, and returns the folder. REQUIRES: held() > 0.
  absl::StatusOr<std::string> SaveHeld() { return order_->Save(words_); }
  // Tasks below it were printed, where the order is kept.
  uint64_t turn() const { return order_ == nullptr ? 0 : order_->turn(); }
  // Returns how much of the next task's output is already on stdout, where the order is kept.
  uint64_t begun_bytes() const { return order_ == nullptr ? 0 : order_->begun_bytes(); }
  // No more results come: what waits for its turn is due, whether or not those before it ended.
  void TakeNoMore();
  // All that, to its end.
  absl::Status Finish();

  const TaskWords& words() const { return words_; }
  uint64_t NumberOf(uint64_t task) const { return words_.NumberOf(task); }
  std::string HostOf(const client::Result& result) const { return words_.HostOf(result); }
  // The command that runs the task again, for a shell; empty: not known. Before its end is taken.
  std::string CommandOf(const client::Result& result) const;
  absl::StatusOr<std::optional<std::string>> PayloadOf(uint64_t task) const;

 private:
  TaskWords words_;
  bool in_task_ = false;  // parts of one were taken, and not its end
  bool needs_payloads_ = false;
  bool tells_of_dropped_ = false;
  bool synced_ = false;
  std::unique_ptr<Stage> printer_;  // outlives order_
  std::unique_ptr<InOrder> order_;
  std::vector<std::unique_ptr<Stage>> beside_;
};

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_OUTPUT_OUTPUT_H_
