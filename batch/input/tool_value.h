// Several values of a task as the one value that a tool receives: JSON.
#ifndef FANMILL_BATCH_INPUT_TOOL_VALUE_H_
#define FANMILL_BATCH_INPUT_TOOL_VALUE_H_

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"

namespace fanmill::cli {

// Refuses names that cannot be the keys of one object.
absl::Status CheckKeys(const std::vector<std::string>& names);

// Sets `json` to an object of strings, or without names to an array of strings.
// REQUIRES: there is no name, or one for each value.
absl::Status MakeToolValue(const std::vector<std::string>& names,
                           const std::vector<std::string_view>& values, std::string& json);

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_INPUT_TOOL_VALUE_H_
