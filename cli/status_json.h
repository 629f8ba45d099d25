// What list and status say, for programs: one JSON object a line, with the names of the report.
// Times are in seconds.
#ifndef FANMILL_CLI_STATUS_JSON_H_
#define FANMILL_CLI_STATUS_JSON_H_

#include <string>

#include "lib/client/cluster.h"

namespace fanmill::cli {

// {"batch": 3, "phase": "running", ...} for each batch.
std::string BatchLines(const client::ClusterStatus& status);
// {"members": [...], "batches": [...], "durability": "full"}; with the text of SlurmStatus as
// "slurm", unless that is empty.
std::string StatusLine(const client::ClusterStatus& status, const std::string& slurm);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_STATUS_JSON_H_
