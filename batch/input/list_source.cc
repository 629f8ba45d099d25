#include "batch/input/list_source.h"

#include <algorithm>
#include <utility>

namespace fanmill::cli {

ListSource::ListSource(std::vector<ValueList> lists) : lists_(std::move(lists)) {
  for (size_t i = 0; i < lists_.size(); ++i) {
    const size_t length = lists_[i].values.size();
    if (lists_[i].linked) {
      ++groups_.back().lists;
      groups_.back().length = std::min(groups_.back().length, length);
    } else {
      groups_.push_back({i, 1, length});
    }
  }
  over_ = std::any_of(groups_.begin(), groups_.end(),
                      [](const Group& group) { return group.length == 0; });
}

absl::StatusOr<Got> ListSource::Next(Duration timeout, std::vector<std::string_view>& values) {
  if (over_) return Got::kEnd;
  values.clear();
  for (const Group& group : groups_) {
    for (size_t i = 0; i < group.lists; ++i) {
      values.push_back(lists_[group.first_list + i].values[group.at]);
    }
  }
  Advance();
  return Got::kOne;
}

void ListSource::Advance() {
  for (auto group = groups_.rbegin(); group != groups_.rend(); ++group) {
    if (++group->at < group->length) return;
    group->at = 0;
  }
  over_ = true;
}

}  // namespace fanmill::cli
