// The checks that judge the evidence of an examination. Each names a cause, and skips what would
// fail only because of that cause.
#ifndef FANMILL_MONITOR_DOCTOR_CHECKS_H_
#define FANMILL_MONITOR_DOCTOR_CHECKS_H_

#include <functional>
#include <string>
#include <vector>

#include "lib/net/address.h"
#include "lib/net/knock.h"
#include "monitor/doctor/findings.h"
#include "monitor/doctor/parts.h"

namespace fanmill::cli {

struct Examined {
  const doctor::Evidence& evidence;
  std::vector<Part> parts;
  Address controller;
  std::string worker;    // that the user named; empty: none
  Duration patience;     // of the examination
  std::string version;   // of this command
  Duration unix_offset;  // of this machine: the time since 1970 minus an Instant
  std::function<Knock(const Address&)> knock;
  bool uses_door = false;

  // Returns the controller's endpoint, or "" if a door makes the servers' addresses irrelevant.
  std::string DirectController() const { return uses_door ? "" : controller.Endpoint(); }
};

// Returns false if the controller's reply allows no further check.
bool CheckController(const Examined& examined, Findings& findings);
// The ways between this machine, the ventilator and the sink, and the signals.
void CheckRing(const Examined& examined, Findings& findings);
// The ways to and from each worker.
void CheckWorkers(const Examined& examined, Findings& findings);
// The ways between the workers' file ports. Batches work without them, so it finds no problem.
void CheckPeers(const Examined& examined, Findings& findings);
// What the processes report about themselves: versions, invalid messages, limits, disks, clocks.
void CheckHosts(const Examined& examined, Findings& findings);

// Returns the problem if `endpoint` of that role works only on the role's own machine, although
// `controller` is an address of a network.
std::optional<Problem> LoopbackProblem(pb::Role role, const std::string& endpoint,
                                       const std::string& controller);

}  // namespace fanmill::cli

#endif  // FANMILL_MONITOR_DOCTOR_CHECKS_H_
