// GroupedSource: so many values of another source for each task; the last may have fewer, as may
// one whose command would become too long.
#ifndef FANMILL_BATCH_INPUT_GROUPED_SOURCE_H_
#define FANMILL_BATCH_INPUT_GROUPED_SOURCE_H_

#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "batch/input/value_source.h"

namespace fanmill::cli {

class GroupedSource : public ValueSource {
 public:
  // What a value takes of `room_bytes`: itself, quoted for a shell, its end, and a pointer to it.
  GroupedSource(std::unique_ptr<ValueSource> values, size_t per_task, size_t room_bytes)
      : source_(std::move(values)), per_task_(per_task), room_bytes_(room_bytes) {}

  absl::StatusOr<Got> Next(Duration timeout, std::vector<std::string_view>& values) override;
  std::string Where() const override { return source_->Where(); }  // of the last of them

 private:
  std::unique_ptr<ValueSource> source_;
  size_t per_task_;
  size_t room_bytes_;
  size_t taken_bytes_ = 0;
  std::vector<std::string_view> one_;
  bool waits_ = false;        // that one, for the next task
  std::string bytes_;         // of the values gathered so far, side by side
  std::vector<size_t> ends_;  // of each of them
  bool given_ = false;        // these were returned
};

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_INPUT_GROUPED_SOURCE_H_
