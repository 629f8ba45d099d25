// The processes of a cluster as the doctor's checks see them.
#ifndef FANMILL_MONITOR_DOCTOR_PARTS_H_
#define FANMILL_MONITOR_DOCTOR_PARTS_H_

#include <optional>
#include <string>
#include <vector>

#include "lib/core/peer.h"
#include "monitor/doctor/evidence.h"
#include "proto/health.pb.h"

namespace fanmill::cli {

struct Part {
  pb::Member member;  // of the controller: only its role and version
  std::string name;   // "the sink", "worker 3 (node7)"
  std::string host;   // for a fix: "node7", "the controller's host"
  std::optional<pb::Health> health;

  bool IsWorker() const { return member.role() == pb::WORKER; }
  // Returns true if it is in the cluster, and has not answered the checkup.
  bool IsSilent() const { return member.gone() || doctor::OwesHealth(member); }
  // Returns the endpoint that it connects to, or "" if that is not known.
  std::string Link(Channel channel) const;
  // Returns the link to the controller, or "" for a ticket, which may lead through a door.
  std::string DirectController() const {
    return member.ticket().empty() ? Link(Channel::kControl) : "";
  }
};

// Returns the advice for a member that does not answer. `restart`: what to do if it has exited.
std::string SilenceFix(const pb::Member& member, const std::string& restart);

// Returns the controller and the members that have not left, the workers by number.
std::vector<Part> PartsOf(const doctor::Evidence& evidence);

}  // namespace fanmill::cli

#endif  // FANMILL_MONITOR_DOCTOR_PARTS_H_
