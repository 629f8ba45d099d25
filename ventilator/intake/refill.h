// Refill: brings back the bytes of tasks that are still to be done. After a restart they are left
// where they are, for most may belong to tasks that have their end: only the sink knows that. Once
// it has answered, the rows of the manifest that are needed are read again: so a restart takes no
// more memory than what was held before it. Nothing is handed out meanwhile. R56
#ifndef FANMILL_VENTILATOR_INTAKE_REFILL_H_
#define FANMILL_VENTILATOR_INTAKE_REFILL_H_

#include <cstdint>

#include "ventilator/mill.h"

namespace fanmill::ventilator {

class Refill {
 public:
  explicit Refill(Mill& mill) : mill_(mill) {}

  // While bytes are lacking: asks the journal for the next rows, if none are asked for.
  void Ask(Outbox& outbox);
  // False: a row that is needed is not there any more.
  bool OnRows(const JournalRows& rows);

 private:
  Mill& mill_;
  uint64_t token_ = 0;
  bool asked_ = false;
  uint32_t batch_ = 0;  // of what was asked for last
  uint64_t row_ = 0;
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_INTAKE_REFILL_H_
