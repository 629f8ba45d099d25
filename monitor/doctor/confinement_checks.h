// Shows which workers can confine the tasks of tickets, for the doctor and for `status`. R301
#ifndef FANMILL_MONITOR_DOCTOR_CONFINEMENT_CHECKS_H_
#define FANMILL_MONITOR_DOCTOR_CONFINEMENT_CHECKS_H_

#include <string>
#include <vector>

#include "lib/net/keys.h"
#include "monitor/doctor/findings.h"
#include "proto/fanmill.pb.h"

namespace fanmill::cli {

// Returns true if the key is a person's ticket, or the folder's file `people` has an untrusted one.
bool KnowsUntrustedTicket(const KeyPair* key, const std::string& folder);
// Returns one problem for each reason why workers cannot confine a task.
std::vector<Problem> ConfinementProblems(const v1::CommandReply& status);
void CheckConfinement(const v1::CommandReply& status, Findings& findings);

}  // namespace fanmill::cli

#endif  // FANMILL_MONITOR_DOCTOR_CONFINEMENT_CHECKS_H_
