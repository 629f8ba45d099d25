// WaitingTasks: the tasks of one batch that were handed out before and that no chunk holds now. It
// decides where each waits (batch.h lists the places), and which of them a host may get.
#ifndef FANMILL_VENTILATOR_BATCH_WAITING_TASKS_H_
#define FANMILL_VENTILATOR_BATCH_WAITING_TASKS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "absl/functional/function_ref.h"
#include "lib/core/range_set.h"
#include "ventilator/batch/back_off.h"
#include "ventilator/batch/retries.h"
#include "ventilator/batch/task_states.h"

namespace fanmill::ventilator {

// Returns true if a task may start a run. An empty filter accepts all.
using TaskFilter = std::optional<absl::FunctionRef<bool(uint64_t task)>>;

class WaitingTasks {
 public:
  WaitingTasks(uint32_t batch, const pb::Spec& spec, uint64_t seed, TaskStates& states,
               Troubles& troubles, HostRecord& hosts);

  // ---- placing a task that is in no place -----------------------------------------------------
  void Place(uint64_t task);
  void PlaceStarted(uint64_t task, const char* cause);  // it may have started. R151
  void PlaceFailed(Instant now, uint64_t task);         // R108
  void PlaceAgain(uint64_t task) { again_.Add(task); }  // whatever its troubles are
  // Withdraws cancelled tasks from their places. A resting one stays, because its worker may bring
  // a result. REQUIRES: none is held or terminal. R154
  void PlaceCancelled(const RangeSet& tasks);
  // Asks for the ends of cancelled tasks, until `most` tasks are finalising. It skips `spared`.
  // `explain` may change the status and the cause of each end.
  void FinaliseCancelled(size_t most, const RangeSet& spared,
                         absl::FunctionRef<void(pb::AttemptFailure&)> explain);
  // Moves a task that waits to be handed out again, because it needs more memory now. R167
  void Resize(uint64_t task);
  // Whose time has come is handed out again. False: nobody's has.
  bool EndBackOff(Instant now);
  void Rest(uint64_t begin, uint64_t end) { resting_.Add(begin, end); }  // R56
  void WakeResting();                                                    // a lease later

  // ---- handing out ----------------------------------------------------------------------------
  // The first run of tasks that the host may get again, or run alone; empty: none. R115
  // Tasks with raised memory come first, the largest first, unless it exceeds `memory_max`. R167
  std::pair<uint64_t, uint64_t> PeekAgain(Instant now, const std::string& host,
                                          uint64_t memory_max = UINT64_MAX,
                                          const TaskFilter& filter = {});
  std::pair<uint64_t, uint64_t> PeekLonely(Instant now, const std::string& host,
                                           uint64_t memory_max = UINT64_MAX);
  // Whether the host may get this task, if it is handed out again. R114, R115
  bool MayRunOn(Instant now, const std::string& host, uint64_t task) {
    return troubles_.FirstBarred(now, task, task + 1, host, hosts_) > task;
  }
  void TakeAgain(uint64_t begin, uint64_t end);  // and the next one: now they are held
  void TakeLonely(uint64_t task);
  // A worker holds it that nobody knew of. False: it is held already, or terminal. R38, R39
  bool Adopt(uint64_t task);

  // ---- removing -------------------------------------------------------------------------------
  bool Unwait(uint64_t task);                  // false: it did not wait to be handed out again
  void Unplace(uint64_t begin, uint64_t end);  // they wait for nothing any more
  void Forget(uint64_t task) {                 // it has ended; Unplace does the rest
    if (!back_off_.empty()) back_off_.Remove(task);
    if (!finalising_.empty()) finalising_.erase(task);
  }
  void ClearAgain() { again_.Clear(); }
  void Clear();

  // ---- what waits -----------------------------------------------------------------------------
  bool HasWork() const { return !again_.empty() || !alone_.empty() || !larger_.empty(); }
  bool HasLonely() const { return !alone_.empty(); }
  bool IsDry() const { return !HasWork() && resting_.empty() && back_off_.empty(); }
  const RangeSet& again() const { return again_; }  // without the tasks with raised memory
  uint64_t CountAgain() const;                      // with them
  uint64_t lonely() const { return alone_.size(); }
  // Returns the highest raised memory of a task that may start now, or 0.
  uint64_t MemoryWanted() const;
  const BackOff& back_off() const { return back_off_; }
  uint64_t resting() const { return resting_.size(); }
  // Returns true if the sink has yet to write the end of a task that will not run again.
  bool AwaitsEnds() const { return !finalising_.empty() || !cancelled_.empty(); }
  bool IsAnyResting(const RangeSet& tasks) const { return !Intersect(tasks, resting_).empty(); }
  const std::map<uint64_t, pb::AttemptFailure>& finalising() const { return finalising_; }
  // R54: the task's end is being asked for; why. Null: it is not quarantined.
  const std::string* QuarantineOf(uint64_t task) const;
  int CountPlaces(uint64_t task) const;
  uint64_t size() const {
    return CountAgain() + lonely() + resting() + back_off_.size() + cancelled_.size() +
           finalising_.size();
  }

 private:
  std::pair<uint64_t, uint64_t> PeekFor(Instant now, const std::string& host,
                                        const RangeSet& waiting, const TaskFilter& filter = {});
  bool RemoveLarger(uint64_t begin, uint64_t end);  // Returns true if it has removed a task.

  const uint32_t batch_;
  const bool no_rerun_;
  const bool is_gang_;
  TaskStates& states_;
  Troubles& troubles_;
  HostRecord& hosts_;
  RangeSet again_, alone_, resting_, cancelled_;
  std::map<uint64_t, RangeSet> larger_;  // like again_, by their raised memory; no set is empty
  BackOff back_off_;
  std::map<uint64_t, pb::AttemptFailure> finalising_;
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_BATCH_WAITING_TASKS_H_
