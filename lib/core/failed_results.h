// An invalid result as failed attempts of its tasks, so that these tasks come to an end. R117
#ifndef FANMILL_LIB_CORE_FAILED_RESULTS_H_
#define FANMILL_LIB_CORE_FAILED_RESULTS_H_

#include <optional>
#include <string_view>

#include "lib/core/message.h"

namespace fanmill {

// Returns a valid result chunk in which every task of the invalid one failed, with `why` on its
// stderr. The task of an invalid output part fails likewise. Returns nullopt if the frame does not
// name a batch, a chunk, its tasks and their attempts.
std::optional<Wire> FailedResultsOf(const Frame& invalid, std::string_view why);

}  // namespace fanmill

#endif  // FANMILL_LIB_CORE_FAILED_RESULTS_H_
