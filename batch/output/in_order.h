// InOrder: passes tasks on in the order of their numbers. Of the task whose turn it is everything
// passes at once; what comes too early waits, in memory or in a file.
//
// Beyond its limits it takes all the same, and says that it is full: whoever fills it stops, until
// the task that all wait for has ended.
#ifndef FANMILL_BATCH_OUTPUT_IN_ORDER_H_
#define FANMILL_BATCH_OUTPUT_IN_ORDER_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "batch/output/stage.h"
#include "batch/output/task_words.h"
#include "batch/output/text_store.h"
#include "lib/core/range_set.h"

namespace fanmill::cli {

struct OrderLimits {
  uint64_t tasks = 200'000;
  uint64_t memory_bytes = 32 << 20;  // of texts; more of them go to the file
  // Half of what is free there at the first use of the file, if that is less.
  uint64_t disk_bytes = uint64_t{16} << 30;
};

class InOrder final : public Stage {
 public:
  // `next` outlives it. `directory`: of the file, if it comes to one. Tasks below `turn` passed
  // before, and do not again. Unless `only` is empty, no other tasks arrive, so none waits for
  // them.
  InOrder(Stage& next, std::string directory, OrderLimits limits = {}, uint64_t turn = 0,
          RangeSet only = {});

  absl::Status Take(const client::Result& result, const std::string* payload) override;
  absl::Status Flush(bool synced) override;

  bool HoldsBack() const { return !waiting_.empty(); }
  uint64_t held() const { return waiting_.size(); }  // outputs of so many tasks
  uint64_t turn() const { return turn_; }            // the task that may pass
  // Returns how much of that task's output is already on stdout.
  uint64_t begun_bytes() const { return begun_bytes_; }

  // Whether something that waited can pass now.
  bool Due() const;
  // Passes on one piece of it. REQUIRES: Due().
  absl::Status Advance();
  // No more tasks end: those that wait need not wait for others any longer.
  void TakeNoMore() { over_ = true; }

  // Copies the waiting outputs into the files NUMBER.out and NUMBER.err of a new folder, and
  // returns that. Each file stays until its task is printed, also if this process is killed.
  absl::StatusOr<std::string> Save(const TaskWords& words);

  bool Full() const;
  // For a person, in few words. `words` gives the number of the task.
  std::string WhyFull(const TaskWords& words = {}) const;

 private:
  struct Waiting {
    std::vector<TextStore::Text> pieces;  // mostly one: a deque would take half a kilobyte for it
    size_t passed = 0;                    // of these
    bool ended = false;                   // the last of them is its end
    size_t saved = 0;                     // pieces
  };

  absl::Status Pass(const client::Result& result, const std::string* payload);
  void GiveTurn(uint64_t task);
  void LimitDisk();
  absl::Status SaveTask(const Waiting& waiting, const std::string& stem);

  Stage& next_;
  std::string directory_;
  OrderLimits limits_;
  bool disk_limited_ = false;
  TextStore store_;
  std::map<uint64_t, Waiting> waiting_;  // by task
  std::string saved_folder_;
  std::map<uint64_t, std::string> saved_;  // the paths without their endings, by task
  RangeSet only_;
  uint64_t turn_ = 0;  // the task that may pass
  uint64_t begun_bytes_ = 0;
  bool over_ = false;
};

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_OUTPUT_IN_ORDER_H_
