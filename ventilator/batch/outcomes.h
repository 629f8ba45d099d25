// Outcomes: how the tasks of a batch have ended, for the batches that follow it with
// Order.after_each. It decides which of their tasks may run and which never will. It outlives the
// batch, and takes three bits for each task. R170
#ifndef FANMILL_VENTILATOR_BATCH_OUTCOMES_H_
#define FANMILL_VENTILATOR_BATCH_OUTCOMES_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "lib/core/bitmap.h"
#include "lib/core/limits.h"
#include "lib/core/range_set.h"
#include "lib/core/task_numbers.h"
#include "proto/fanmill.pb.h"

namespace fanmill::ventilator {

class Outcomes {
 public:
  // Both sets contain task numbers.
  struct Verdicts {
    RangeSet ok;
    RangeSet doomed;
  };

  explicit Outcomes(uint32_t batch) : batch_(batch) {}

  // ---- learning; these functions name tasks by their positions --------------------------------
  void SetNumbers(const v1::Ranges& numbers);  // Judge decides nothing before this call.
  void SetTasks(uint64_t tasks);               // The batch has no more than these.
  void AddOk(uint64_t begin, uint64_t end);
  void AddFailed(uint64_t task);
  void MarkCancelled(uint64_t task) { cancelled_.Set(task); }  // It changes only the reason.
  void Remove(uint64_t task);                                  // The sink has lost its end. R110
  // The counts of a closed batch often determine the ends that are missing here.
  void OnClosed(const v1::BatchClosed& closed);
  // Gives up on the ends that are still missing.
  void GiveUp();

  bool has_numbers() const { return numbers_.has_value(); }
  bool is_final() const { return rest_ != Fate::kOpen; }  // Every task has its verdict.
  uint64_t tasks() const { return tasks_; }

  // ---- judging; these functions name tasks by their numbers -----------------------------------
  Verdicts Judge(const RangeSet& numbers) const;
  // Returns "task 5 of batch 12 failed", or an empty text if the task is not doomed.
  std::string Reason(uint64_t number) const;

  // Returns the tasks that have ended since ClearNews. If `is_all_new`, any verdict may be new.
  RangeSet NewNumbers() const;
  bool is_all_new() const { return is_all_new_; }
  bool HasNews() const { return is_all_new_ || !news_.empty(); }
  void ClearNews();

 private:
  enum class Fate : uint8_t { kOpen, kOk, kFailed, kCancelled, kMissing, kDeleted };

  // Returns the fate of the task at `begin`, and the end of a run of tasks that share it.
  std::pair<Fate, uint64_t> RunAt(uint64_t begin, uint64_t end) const;
  void SetRest(Fate fate);

  const uint32_t batch_;
  std::optional<TaskNumbers> numbers_;
  uint64_t tasks_ = kTasksPerBatchMax;
  Bitmap ok_, failed_, cancelled_;
  uint64_t marked_below_ = 0;  // Those two have no task from here on.
  Fate rest_ = Fate::kOpen;    // of the tasks that are neither in ok_ nor in failed_
  RangeSet news_;
  bool is_all_new_ = false;
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_BATCH_OUTCOMES_H_
