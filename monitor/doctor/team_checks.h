// The doctor's checks of tickets and of the door.
#ifndef FANMILL_MONITOR_DOCTOR_TEAM_CHECKS_H_
#define FANMILL_MONITOR_DOCTOR_TEAM_CHECKS_H_

#include "monitor/doctor/entrance.h"

namespace fanmill::cli {

// Returns true if the cluster accepts the ticket, and the ticket allows further checks.
bool CheckTicket(const KeyPair& key, Duration patience, Findings& findings);
// Checks the files `people` and `door` beside the cluster's key, if they exist.
void CheckTeam(const Entrance& entrance, Duration patience, Findings& findings);

}  // namespace fanmill::cli

#endif  // FANMILL_MONITOR_DOCTOR_TEAM_CHECKS_H_
