// Visit: the doctor as a worker without handlers. It asks for a lane and echoes the probe, so that
// one message takes the whole way of a task and its result. R137
#ifndef FANMILL_MONITOR_DOCTOR_VISIT_H_
#define FANMILL_MONITOR_DOCTOR_VISIT_H_

#include <cstdint>

#include "lib/core/wire.h"
#include "monitor/doctor/evidence.h"

namespace fanmill::doctor {

class Visit {
 public:
  // Writes its progress into `evidence`, which outlives it.
  Visit(uint64_t incarnation, Evidence& evidence)
      : self_{pb::WORKER, incarnation, 0}, evidence_(evidence) {}

  // Sends a LeaseHello, which also makes the ventilator send another probe.
  void Ask(uint64_t cluster, Outbox& outbox);
  // Takes a message of the lease or the lane.
  void Handle(const pb::Envelope& envelope, Outbox& outbox);

 private:
  Identity self_;
  Evidence& evidence_;
  uint64_t token_ = 0;
};

}  // namespace fanmill::doctor

#endif  // FANMILL_MONITOR_DOCTOR_VISIT_H_
