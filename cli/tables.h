// The tables that list and status print.
#ifndef FANMILL_CLI_TABLES_H_
#define FANMILL_CLI_TABLES_H_

#include <string>
#include <vector>

#include "lib/client/cluster.h"

namespace fanmill::cli {

// "ready", "joining" or "gone". A table shows "draining" for a ready worker that drains.
std::string StateOf(const client::MemberStatus& member);
std::string BatchTable(const std::vector<client::BatchStatus>& batches);
std::string MemberTable(const std::vector<client::MemberStatus>& members);
// What is lost when a machine crashes; nothing while that is not known.
std::string DurabilityLine(const std::string& durability);
// "Slurm: ", and the text of SlurmStatus; nothing if that is empty.
std::string SlurmLines(const std::string& text);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_TABLES_H_
