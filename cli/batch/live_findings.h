// The findings so far of running batches, for `status`. A silent server or a refusal only leaves
// findings out.
#ifndef FANMILL_CLI_BATCH_LIVE_FINDINGS_H_
#define FANMILL_CLI_BATCH_LIVE_FINDINGS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "cli/batch/outlook.h"
#include "lib/client/cluster.h"

namespace fanmill::cli {

// Returns a few batches that have run for some seconds: first the user's own, then the oldest.
std::vector<uint32_t> BatchesToExamine(client::Cluster& cluster, const pb::CommandReply& status);

// Fills Outlooks::findings. If the replies are slow, it leaves out the later batches.
void AddFindings(client::Cluster& cluster, const client::Members& members,
                 const std::vector<uint32_t>& batches, Outlooks& outlooks);

// Returns one indented line for each finding, which no script takes for a row of the table.
std::string FindingLines(const Outlooks& outlooks);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_BATCH_LIVE_FINDINGS_H_
