// Evidence: everything that an Examination has seen of a cluster, without any judgement.
#ifndef FANMILL_MONITOR_DOCTOR_EVIDENCE_H_
#define FANMILL_MONITOR_DOCTOR_EVIDENCE_H_

#include <cstdint>
#include <map>
#include <string>

#include "lib/core/instant.h"
#include "lib/core/local.h"

namespace fanmill::doctor {

// How far the doctor got as a worker without handlers. R137
enum class VisitStage { kNotGranted, kGranted, kProbed, kPassed, kNoLane, kForbidden };

// The second measurement of a worker, with large probes. It begins after a small one has arrived.
struct LargeProbe {
  pb::ProbeReply times;
  Instant began{};
  Duration waited{0};  // until the newest reply
};

struct Evidence {
  std::string refusal;      // by the controller (R2); empty: none
  pb::CommandReply status;  // the newest, with the examined workers; `done`: there is one
  Instant status_asked{};   // when the request for it was sent
  Instant status_arrived{};
  std::string signal;  // the endpoint of the PUB
  bool signal_heard = false;
  bool sink_replied = false;
  VisitStage visit = VisitStage::kNotGranted;
  std::string lane;  // the endpoint that the visit was granted
  // The ventilator's newest reply, by the worker's incarnation; 0 is the way to the sink. R138
  std::map<uint64_t, pb::ProbeReply> probes;
  std::map<uint64_t, LargeProbe> large_probes;

  // Returns the ventilator or the sink, or null if none has joined.
  const pb::Member* Find(pb::Role role) const {
    for (const pb::Member& member : status.members()) {
      if (member.role() == role) return &member;
    }
    return nullptr;
  }
  // Returns an empty reply if the ventilator has sent none.
  const pb::ProbeReply& ProbeOf(uint64_t incarnation) const {
    const auto found = probes.find(incarnation);
    return found == probes.end() ? pb::ProbeReply::default_instance() : found->second;
  }
  bool IsVisitOver() const {
    return visit == VisitStage::kPassed || visit == VisitStage::kNoLane ||
           visit == VisitStage::kForbidden;
  }
  bool AreLanesFull() const {
    return probes.contains(0) && ProbeOf(0).lanes() >= ProbeOf(0).lanes_max();
  }
};

// Returns true if the member's answer to the checkup is missing.
inline bool OwesHealth(const pb::Member& member) {
  return member.reports_health() && member.health_age_us() == 0;
}

}  // namespace fanmill::doctor

#endif  // FANMILL_MONITOR_DOCTOR_EVIDENCE_H_
