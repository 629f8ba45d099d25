// Lists the live and the ended jobs for squeue, sacct and their siblings. R245
#ifndef FANMILL_CONTROLLER_STATUS_JOB_LIST_H_
#define FANMILL_CONTROLLER_STATUS_JOB_LIST_H_

#include "controller/controller_state.h"

namespace fanmill::control {

// Returns one page of the jobs that Command.jobs selects.
pb::CommandReply ListJobs(const ControllerState& state, Instant now, const pb::Command& command);

}  // namespace fanmill::control

#endif  // FANMILL_CONTROLLER_STATUS_JOB_LIST_H_
