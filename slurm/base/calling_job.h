// Connects a command to the job that has called it.
#pragma once

#include <string>

#include "slurm/base/options.h"

namespace fanmill::slurm {

// Returns the script in the job's folder that answers this call, or "" if there is none.
std::string ScriptOfJobFor(const CommandRow& command, const Words& words);

// Returns true if the call would start, stop or change jobs, and false for a query.
bool Acts(const CommandRow& command, const Words& words);

// Leaves the mark that keeps the job from ending as COMPLETED. It does nothing outside a job. R282
void FailCallingJob(const std::string& error_line);

// Answers `scancel --signal`. The worker sends the signal. R282
absl::Status SignalCallingJob(const Options& options);

}  // namespace fanmill::slurm
