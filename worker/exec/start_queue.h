// StartQueue: limits the processes that the ExecLoop starts between two looks at its events. A
// start blocks the loop, and meanwhile the running tasks end, or fill their pipes.
#ifndef FANMILL_WORKER_EXEC_START_QUEUE_H_
#define FANMILL_WORKER_EXEC_START_QUEUE_H_

#include <cstdint>
#include <deque>
#include <optional>

namespace fanmill {

class StartQueue {
 public:
  // A round begins shortly before a look, so twice as many starts may lie between two looks.
  static constexpr int kStartsPerRoundMax = 8;

  // Returns true if the slot may start a process now. Otherwise a later TakeNext returns the slot.
  bool Admit(uint32_t slot) {
    if (starts_left_ == 0) {
      slots_.push_back(slot);
      return false;
    }
    --starts_left_;
    return true;
  }

  // The caller then serves the slots of TakeNext, so that no later slot overtakes them.
  void BeginRound() { starts_left_ = kStartsPerRoundMax; }
  // Returns the slot that has waited longest, if this round has a start left. The slot may have
  // lost its tasks meanwhile.
  std::optional<uint32_t> TakeNext() {
    if (starts_left_ == 0 || slots_.empty()) return std::nullopt;
    const uint32_t slot = slots_.front();
    slots_.pop_front();
    return slot;
  }
  bool empty() const { return slots_.empty(); }

 private:
  std::deque<uint32_t> slots_;
  int starts_left_ = kStartsPerRoundMax;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_EXEC_START_QUEUE_H_
