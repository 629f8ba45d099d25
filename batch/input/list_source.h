// ListSource: every combination of the values that stand on the command line.
#ifndef FANMILL_BATCH_INPUT_LIST_SOURCE_H_
#define FANMILL_BATCH_INPUT_LIST_SOURCE_H_

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "batch/input/value_source.h"
#include "batch/options/value_lists.h"

namespace fanmill::cli {

// The values of the last list vary fastest. Linked lists advance together, to the end of the
// shortest.
class ListSource : public ValueSource {
 public:
  // REQUIRES: there is a list, and the first is not linked.
  explicit ListSource(std::vector<ValueList> lists);

  absl::StatusOr<Got> Next(Duration timeout, std::vector<std::string_view>& values) override;
  std::string Where() const override { return "a value of the list"; }

 private:
  struct Group {  // of linked lists
    size_t first_list;
    size_t lists;
    size_t length;
    size_t at = 0;
  };
  void Advance();

  std::vector<ValueList> lists_;
  std::vector<Group> groups_;
  bool over_ = false;
};

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_INPUT_LIST_SOURCE_H_
