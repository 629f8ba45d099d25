// Lists the live and the ended jobs for squeue, sacct and their siblings. R245
#pragma once

#include "controller/controller_state.h"

namespace fanmill::control {

// Returns one page of the jobs that Command.jobs selects.
pb::CommandReply ListJobs(const ControllerState& state, Instant now, const pb::Command& command);

}  // namespace fanmill::control
