// LookAhead: the tasks that come next in order of their declared cost, the longest first; equal
// ones by number, so that they still make chunks without gaps.
#ifndef FANMILL_VENTILATOR_BATCH_LOOK_AHEAD_H_
#define FANMILL_VENTILATOR_BATCH_LOOK_AHEAD_H_

#include <algorithm>
#include <cstdint>
#include <vector>

namespace fanmill::ventilator {

class LookAhead {
 public:
  static constexpr uint64_t kTasksMax = uint64_t{1} << 20;  // 16 MiB

  struct Entry {
    uint64_t cost_us;
    uint64_t task;
  };

  bool empty() const { return heap_.empty(); }
  uint64_t size() const { return heap_.size(); }
  uint64_t cost_us() const { return cost_us_; }  // of all that is in it
  void Add(Entry entry) {
    cost_us_ += Counted(entry);
    heap_.push_back(entry);
    std::push_heap(heap_.begin(), heap_.end(), Later);
  }
  const Entry& Longest() const { return heap_.front(); }
  void Pop() {
    cost_us_ -= Counted(heap_.front());
    std::pop_heap(heap_.begin(), heap_.end(), Later);
    heap_.pop_back();
  }
  const std::vector<Entry>& entries() const { return heap_; }

 private:
  // A longer one is as good as endless, and the sum has to fit.
  static uint64_t Counted(const Entry& entry) {
    return std::min<uint64_t>(entry.cost_us, UINT32_MAX);
  }
  static bool Later(const Entry& a, const Entry& b) {
    return a.cost_us != b.cost_us ? a.cost_us < b.cost_us : a.task > b.task;
  }
  std::vector<Entry> heap_;
  uint64_t cost_us_ = 0;
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_BATCH_LOOK_AHEAD_H_
