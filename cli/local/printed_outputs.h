// Limits the disk space of printed outputs. Runs store them for `fanmill continue --all-output`.
#ifndef FANMILL_CLI_LOCAL_PRINTED_OUTPUTS_H_
#define FANMILL_CLI_LOCAL_PRINTED_OUTPUTS_H_

#include <cstdint>
#include <string>

namespace fanmill::cli {

// 1 GiB, and what the journals add.
inline constexpr uint64_t kPrintedOutputsMax = uint64_t{9} << 27;

// Deletes printed outputs until the runs in `state` store at most `bytes_max` of results, the
// oldest run first. Only runs whose tasks have all ended and can run again lose theirs, and the
// newest run never does.
void TrimPrintedOutputs(const std::string& state, uint64_t bytes_max = kPrintedOutputsMax);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_LOCAL_PRINTED_OUTPUTS_H_
