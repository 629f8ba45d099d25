// FailureKinds: the status and the code with which each failed task of a batch has ended. It
// outlasts the results. Once the tasks form kRangesMax ranges, it ignores further ones. R244
#ifndef FANMILL_SINK_FAILURE_KINDS_H_
#define FANMILL_SINK_FAILURE_KINDS_H_

#include <cstdint>
#include <map>
#include <tuple>

#include "lib/core/limits.h"
#include "lib/core/range_set.h"

namespace fanmill {

class FailureKinds {
 public:
  using Packed = google::protobuf::RepeatedPtrField<v1::TaskEnds>;
  static constexpr uint64_t kRangesMax = 512;

  void Add(const v1::AttemptFailure& failure, v1::Note note) {
    if (ranges_ >= kRangesMax) return;
    RangeSet& tasks = tasks_[{failure.status(), failure.code(), note}];
    ranges_ -= tasks.range_count();
    tasks.Add(failure.task());
    ranges_ += tasks.range_count();
  }

  void Save(Packed& packed) const {
    for (const auto& [kind, tasks] : tasks_) {
      v1::TaskEnds& ends = *packed.Add();
      ends.set_status(std::get<v1::Status>(kind));
      ends.set_code(std::get<int32_t>(kind));
      ends.set_note(std::get<v1::Note>(kind));
      *ends.mutable_tasks() = tasks.Pack();
    }
  }

  void Load(const Packed& packed) {
    for (const v1::TaskEnds& ends : packed) {
      RangeSet& tasks = tasks_[{ends.status(), ends.code(), ends.note()}];
      RangeSet::Unpack(ends.tasks(), kTasksPerBatchMax, &tasks);
      ranges_ += tasks.range_count();
    }
  }

 private:
  std::map<std::tuple<v1::Status, int32_t, v1::Note>, RangeSet> tasks_;
  uint64_t ranges_ = 0;
};

}  // namespace fanmill

#endif  // FANMILL_SINK_FAILURE_KINDS_H_
