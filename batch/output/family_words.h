// The sentences about the tasks of a batch and of its retries. All sets contain task numbers. R190
#ifndef FANMILL_BATCH_OUTPUT_FAMILY_WORDS_H_
#define FANMILL_BATCH_OUTPUT_FAMILY_WORDS_H_

#include <cstdint>
#include <string>

#include "lib/client/family.h"

namespace fanmill::cli {

// Returns "task 12.17" or "tasks 12.5-9,17".
std::string TasksText(uint32_t batch, const RangeSet& tasks);
// Returns "task 12.5 has succeeded in batch 13; task 12.7 has not ended in batch 14", or "" if no
// other batch has mended one of the tasks or will run it.
std::string RetriedText(const client::Family& family, uint32_t batch, const RangeSet& tasks);
// Returns the command that repeats these unmended tasks, or as many as one command can. Returns ""
// if no batch can be retried for them.
std::string RetryCommand(const client::Family& family, const RangeSet& tasks);

// Prints a notice for each batch of Order.after that is a retry of only a part of the missing work.
void NoteIfPartial(client::Cluster& cluster, const pb::Order& order);

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_OUTPUT_FAMILY_WORDS_H_
