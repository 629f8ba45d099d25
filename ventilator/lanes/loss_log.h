// LossLog: words the notices about tasks that a living worker has lost, and limits their rate.
#ifndef FANMILL_VENTILATOR_LANES_LOSS_LOG_H_
#define FANMILL_VENTILATOR_LANES_LOSS_LOG_H_

#include <cstdint>
#include <map>
#include <string>

#include "ventilator/lanes/lane.h"
#include "ventilator/mill.h"

namespace fanmill::ventilator {

class LossLog {
 public:
  explicit LossLog(Mill& mill) : mill_(mill) {}

  // `why` continues a sentence after "because".
  void Add(Instant now, const Lane& lane, uint32_t batch, uint64_t tasks, const char* why);
  // Writes the notice if it is due. It needs no deadline.
  void Tick(Instant now);

 private:
  struct Losses {
    uint64_t tasks = 0;
    uint64_t first_tasks = 0;  // of the first worker, for the first reason
    std::string worker;
    const char* why = nullptr;
  };

  Mill& mill_;
  std::map<uint32_t, Losses> by_batch_;
  Instant due_{};
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_LANES_LOSS_LOG_H_
