// fanmill fetch: writes the files of unfinished tasks, without waiting for them. R293
#ifndef FANMILL_CLI_BATCH_FETCH_H_
#define FANMILL_CLI_BATCH_FETCH_H_

#include "batch/output/returned_files.h"
#include "lib/client/family.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {

void AddFetch(CommandSpec& app, CommandLine& line);

// Returns the numbers of the named tasks in the family, or of all its tasks.
absl::StatusOr<RangeSet> NumbersIn(const client::Family& family,
                                   const std::optional<RangeSet>& named);

// Returns the newest spec that is still stored, with the time of the family's first submit.
absl::StatusOr<pb::Spec> SpecOfFamily(client::Cluster& cluster, const client::Family& family);

// For each of these tasks that has not succeeded, it writes the snapshots of the newest batch that
// has any. Returns them in the order of the numbers.
absl::StatusOr<ReturnedFiles::Snapshots> WriteLatestUnfinished(client::Cluster& cluster,
                                                               const client::Family& family,
                                                               RangeSet numbers, bool wants_stopped,
                                                               ReturnedFiles& files);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_BATCH_FETCH_H_
