// Prints the notices of `fanmill up` about the cluster and its settings.
#ifndef FANMILL_CLI_FLEET_UP_NOTICES_H_
#define FANMILL_CLI_FLEET_UP_NOTICES_H_

#include <string>
#include <vector>

#include "fleet/launch/parts.h"
#include "fleet/record/cluster_record.h"
#include "fleet/record/cluster_settings.h"
#include "lib/client/cluster.h"

namespace fanmill::cli {

// Names the earlier settings that apply. `all` also has the typed ones.
void SayRemembered(const std::string& state, const fleet::Request& kept, const fleet::Request& all);
// Names the earlier hosts and jobs that no longer apply.
void SayForgotten(const fleet::Request& remembered, const fleet::Request& all);
// Names the typed settings that the processes in `earlier` lack, because they were running already.
void SayUnapplied(const std::string& state, const fleet::ClusterSettings& remembered,
                  const fleet::ClusterSettings& typed,
                  const std::vector<fleet::RecordedProcess>& earlier,
                  const pb::CommandReply& status);
// Warns if the first worker has more GPUs than slots, or lacks the GPUs that a variable gave to an
// earlier one. It updates `settings.gpus`. Those GPUs may belong to another user by now.
void SayUnusedGpus(const std::string& state, const pb::CommandReply& status,
                   fleet::ClusterSettings& settings);
// Names the batches that an earlier shutdown left unfinished.
void SayContinued(const pb::CommandReply& status);
void SayHowToUse(const fleet::ClusterRecord& record, const fleet::Plan& plan,
                 const std::string& controller, const fleet::Request& request);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_FLEET_UP_NOTICES_H_
