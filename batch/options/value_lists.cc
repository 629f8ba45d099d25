#include "batch/options/value_lists.h"

namespace fanmill::cli {

absl::StatusOr<CommandAndLists> SplitValueLists(const std::vector<std::string>& words) {
  CommandAndLists split;
  for (const std::string& word : words) {
    if (word == ":::" || word == ":::+") {
      if (word == ":::+" && split.lists.empty()) {
        return absl::InvalidArgumentError(
            ":::+ pairs its values with those of the list before, and there is no list before it");
      }
      split.lists.push_back({{}, word == ":::+"});
    } else if (word == "::::" || word == "::::+") {
      return absl::InvalidArgumentError(
          word + " is not supported; to read values from a file, use -a FILE");
    } else if (split.lists.empty()) {
      split.command.push_back(word);
    } else {
      split.lists.back().values.push_back(word);
    }
  }
  return split;
}

}  // namespace fanmill::cli
