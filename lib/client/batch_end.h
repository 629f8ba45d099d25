// Explains why a batch has ended without all of its results. Pure.
#pragma once

#include <cstdint>
#include <string>

#include "lib/client/problem.h"
#include "lib/client/result_reader.h"

namespace fanmill::client {

// Returns " by NAME", or an empty text if the sender is unknown or the batch's own owner. R232
std::string ByOtherText(const std::string& sender, const pb::BatchProgress& progress);

// Returns "was cancelled [by NAME]" or "was stopped by --halt", then `when`, then the reason if it
// is known.
std::string CancelText(const pb::BatchProgress& progress, const std::string& when = "");

// Returns the status of a batch that the sink has closed. The controller learns of that end later,
// so its `progress` may be older, or empty.
BatchStatus StatusAtEnd(const BatchEnd& end, pb::BatchProgress progress);

// The cause is "lost", "halted" or "cancelled". It is empty if each task has its result. `missing`
// counts the ended tasks without a readable result. `progress` is empty if it is not known.
Problem ExplainEnd(uint32_t batch, const BatchEnd& end, uint64_t missing,
                   const pb::BatchProgress& progress);

}  // namespace fanmill::client
