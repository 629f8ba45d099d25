// BatchWindows: the part of one lane that each batch fills. A window is measured in places: a lane
// has one place for each slot, and a place holds one long task or many short ones. A task with
// needs fills a place for each of its CPUs. A batch may fill the places that the others leave. R24
#ifndef FANMILL_VENTILATOR_LANES_BATCH_WINDOWS_H_
#define FANMILL_VENTILATOR_LANES_BATCH_WINDOWS_H_

#include <algorithm>
#include <cstdint>

#include "absl/container/inlined_vector.h"

namespace fanmill::ventilator {

struct BatchShares;

// The part of the cluster that tasks hold. Places and slots count in parts of kWhole, so that sums
// stay exact.
struct Holding {
  static constexpr int64_t kWhole = int64_t{1} << 20;

  int64_t tasks = 0;
  int64_t places = 0;
  int64_t slots = 0;  // These are the places, or the share of the lane's memory if that is more.

  bool operator==(const Holding&) const = default;
};

class BatchWindows {
 public:
  struct Window {
    uint32_t batch = 0;
    BatchShares* shares = nullptr;
    uint32_t cpus = 1;  // of each task
    uint64_t chunks = 0;
    uint64_t unfinished = 0;
    uint64_t memory_bytes = 0;  // of the unfinished tasks
    double tasks_per_place = 1;
    Holding counted = {};  // Shares knows this much.

    double Places() const { return static_cast<double>(unfinished * cpus) / tasks_per_place; }
  };
  using Windows = absl::InlinedVector<Window, 16>;

  // Returns the number of the batch's tasks that wait or run on the lane.
  uint64_t Unfinished(uint32_t batch) const {
    for (const Window& window : windows_) {
      if (window.batch == batch) return window.unfinished;
    }
    return 0;
  }
  // Returns the places that the tasks of all other batches fill.
  double PlacesOfOthers(uint32_t batch) const {
    double places = 0;
    for (const Window& window : windows_) places += window.batch == batch ? 0 : window.Places();
    return places;
  }
  // Returns the CPUs of one task. REQUIRES: the batch has a window.
  uint64_t CpusOf(uint32_t batch) const {
    return std::ranges::find(windows_, batch, &Window::batch)->cpus;
  }
  // Returns null if the batch has no window.
  Window* Find(uint32_t batch) {
    for (Window& window : windows_) {
      if (window.batch == batch) return &window;
    }
    return nullptr;
  }
  void CloseEmpty() {
    const auto is_empty = [](const Window& window) { return window.chunks == 0; };
    windows_.erase(std::remove_if(windows_.begin(), windows_.end(), is_empty), windows_.end());
  }
  Windows& all() { return windows_; }
  const Windows& all() const { return windows_; }

 private:
  Windows windows_;
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_LANES_BATCH_WINDOWS_H_
