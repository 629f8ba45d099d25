// FailureGroups: the failed attempts of a batch, counted by status, code and error line. R142
//
// A group keeps its index. If too many lines differ, new groups become less exact, step by step:
// numbers may differ, then the whole line, then also status and code.
#ifndef FANMILL_LIB_DETAILS_FAILURE_GROUPS_H_
#define FANMILL_LIB_DETAILS_FAILURE_GROUPS_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "lib/details/line_pattern.h"
#include "proto/details.pb.h"

namespace fanmill {

namespace pb = ::fanmill::v1;

class FailureGroups {
 public:
  // Returns the index of the group for such a failure, and makes the group if it is new.
  uint32_t GroupOf(pb::Status status, int32_t code, std::string_view marked_line);
  // Counts a failed attempt as repeated. REQUIRES: `group` is from GroupOf.
  void AddAttempt(uint32_t group, uint32_t worker, std::string_view host,
                  std::string_view items = {});
  // Turns a repeated attempt of the worker into the end of its task.
  void TakeBackAttempt(uint32_t group, uint32_t worker);
  // Counts a task that ended as failed. Both ignore a group that does not exist.
  void AddTask(uint32_t group, uint64_t task, uint32_t attempt);

  void Pack(pb::BatchDetails& details) const;
  void Load(const pb::BatchDetails& details);  // accepts any input

 private:
  struct Group {
    Group(pb::FailureGroup from, LinePattern pattern);

    pb::FailureGroup counts;  // without its line
    LinePattern line;
    std::string key;
    std::string loose_key;
  };

  uint32_t MixedGroupOf(pb::Status status, int32_t code);
  uint32_t AddGroup(pb::Status status, int32_t code, pb::FailureGroup::Mix mix, LinePattern line);

  std::vector<Group> groups_;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_DETAILS_FAILURE_GROUPS_H_
