// The values that stand on the command line:  COMMAND WORD... ::: a b ::: c d :::+ e f
#ifndef FANMILL_BATCH_OPTIONS_VALUE_LISTS_H_
#define FANMILL_BATCH_OPTIONS_VALUE_LISTS_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace fanmill::cli {

struct ValueList {
  std::vector<std::string> values;
  bool linked = false;  // :::+, goes in step with the list before
};

struct CommandAndLists {
  std::vector<std::string> command;
  std::vector<ValueList> lists;
};

// Cuts the words at each ::: and :::+.
absl::StatusOr<CommandAndLists> SplitValueLists(const std::vector<std::string>& words);

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_OPTIONS_VALUE_LISTS_H_
