// BatchWindows: the window of each batch on one lane, and the slot time that each batch has used
// there. A window is measured in places: a lane has one place for each slot, and a place holds one
// long task or many short ones. A batch may fill the places that the other batches leave. R24, R94
#ifndef FANMILL_VENTILATOR_LANES_BATCH_WINDOWS_H_
#define FANMILL_VENTILATOR_LANES_BATCH_WINDOWS_H_

#include <cstdint>
#include <map>

namespace fanmill::ventilator {

class BatchWindows {
 public:
  // Returns the number of the batch's tasks that wait or run on the lane.
  uint64_t Unfinished(uint32_t batch) const;
  // Returns the places that the tasks of all other batches fill.
  double PlacesOfOthers(uint32_t batch) const;
  // Returns the slot time by which the batch is ahead of an equal share. Each unfinished task
  // counts with the mean run time on this lane, so a new batch has no lead until its first task has
  // ended.
  double LeadNs(uint32_t batch) const;

  // Sets the number of batches that want the lane. REQUIRES: it is not 0.
  void SetRivals(uint64_t rivals) { rivals_ = rivals; }
  // Drops the time that the batch did not use while it was idle.
  // REQUIRES: the batch's new chunk is not counted yet.
  void OnTurn(uint32_t batch, double tasks_per_place);
  void OnUnfinished(uint32_t batch, uint64_t before, uint64_t after);
  void OnRan(uint32_t batch, uint64_t tasks, uint64_t run_us);
  void Forget(uint32_t batch) { windows_.erase(batch); }

 private:
  struct Window {
    double tasks_per_place = 1;
    uint64_t unfinished = 0;
    double used_ns = 0;
    double ended = 0;  // This many tasks have ended here, with the mean run time below.
    double mean_ns = 0;

    double ExpectedNs() const { return static_cast<double>(unfinished) * mean_ns; }
  };

  std::map<uint32_t, Window> windows_;
  double share_ns_ = 0;  // A batch that always had an equal share would have used this time.
  uint64_t rivals_ = 1;
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_LANES_BATCH_WINDOWS_H_
