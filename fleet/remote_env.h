// The option --remote-env. Each worker finds the file through a path file beside its key
// (lib/os/variables_file.h). So no command line changes, and running workers get a later file too.
// Only hosts and jobs have copies; the cluster's directory has just the path.
#ifndef FANMILL_FLEET_REMOTE_ENV_H_
#define FANMILL_FLEET_REMOTE_ENV_H_

#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "fleet/hosts/remote.h"
#include "fleet/jobs/job_plan.h"
#include "fleet/record/cluster_record.h"
#include "lib/flags/command_spec.h"

namespace fanmill::cli {

// The option checks the file, and stores its absolute path.
Option* AddRemoteEnvOption(CommandSpec& app, std::string& file);

// Writes the path file of a folder. An empty `file` deletes it.
absl::Status RecordRemoteEnv(const std::string& folder, const std::string& file);
std::string RecordedRemoteEnv(const std::string& folder);
// Lets the jobs find the recorded file, if there is one.
absl::Status ShareRemoteEnv(const std::string& state, const fleet::JobPlan& plan);

// Returns the value for HostPlan::remote_env.
std::optional<std::string> RemoteEnvForHosts(const std::string& state);

// Replaces the copies for the jobs, and on the hosts other than those `visited` by StartHosts.
// Prints each failure, and returns the exit code.
int RenewRemoteEnv(const fleet::ClusterRecord& record, const fleet::SshOptions& ssh,
                   const std::vector<fleet::Host>& visited);

}  // namespace fanmill::cli

#endif  // FANMILL_FLEET_REMOTE_ENV_H_
