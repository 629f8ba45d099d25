// Reads the words of a query: its verbs, and the ids and users with which it selects jobs.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "slurm/base/call.h"
#include "slurm/query/jobs.h"

namespace fanmill::slurm {

// Returns true if `typed` is the word or its first `least` or more letters, in any case.
bool IsWord(const std::string& typed, const char* word, size_t least);
absl::Status UnknownVerb(const std::vector<std::string>& words, const char* supported);
absl::Status UnexpectedOperand(const std::string& operand);

// Splits each list at its commas, and drops empty items.
std::vector<std::string> SplitLists(const std::vector<std::string>& lists);

// Parses ID, ID_INDEX, ID_[INDEXES] or ID_*.
std::optional<JobName> ParseJobName(const std::string& text);
// Parses lists of such names. A suffix such as .batch is an error, unless
// `ignores_steps` is set.
absl::StatusOr<std::vector<JobName>> ParseJobNames(const std::vector<std::string>& lists,
                                                   bool ignores_steps = false);

// Returns the owners for lists of login names or user ids. The caller's login name also stands for
// the owner of the caller's jobs, which differs with a ticket.
std::vector<std::string> OwnersFor(client::Cluster& cluster, const std::vector<std::string>& lists);

// Returns true if this option names partitions or clusters, and Fanmill's is not among them.
bool NamesOnlyOthers(const Call& call, const char* option);

// Prints a notice if -p or -M would leave jobs out on Slurm. An engine gets none, because it
// searches the list for its own ids.
void WarnOfIgnoredFilters(const Call& call, const Selection& selection);

}  // namespace fanmill::slurm
