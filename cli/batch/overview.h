// Keeps `fanmill status` short for a cluster of many workers, owners and batches. It chooses the
// batches that get a row, and sums up the rest.
#ifndef FANMILL_CLI_BATCH_OVERVIEW_H_
#define FANMILL_CLI_BATCH_OVERVIEW_H_

#include <cstddef>
#include <string>
#include <vector>

#include "lib/client/status.h"
#include "monitor/dashboard/shares.h"

namespace fanmill::cli {

inline constexpr size_t kEndedRowsMax = 10;
inline constexpr size_t kUnfinishedRowsMax = 20;
inline constexpr size_t kOwnerLinesMax = 20;

// Returns the newest ended batches, and the unfinished ones. If these are too many and `is_brief`
// is set, it returns the oldest of each owner and kind of wait, and then batches that run tasks.
std::vector<client::BatchStatus> BatchesInOverview(const pb::CommandReply& status, bool is_brief);
// Counts the batches that are not among `shown`: the unfinished ones by owner, and the ended ones.
std::string OtherBatchLines(const pb::CommandReply& status,
                            const std::vector<client::BatchStatus>& shown);

// Returns a line for each offer, with the names of the workers that make it.
std::string OfferLines(const pb::CommandReply& status);
// Returns a line of the resources in use, and a line for each owner that holds some.
std::string ShareLines(const pb::CommandReply& status, const dashboard::Owners& owners);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_BATCH_OVERVIEW_H_
