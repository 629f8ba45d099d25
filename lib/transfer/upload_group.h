// UploadGroup: decides how many tasks share the round trips and the commits of one upload. The
// first group is small, so that its tasks start soon. The longer an upload takes, the longer the
// next group may gather.
#ifndef FANMILL_LIB_TRANSFER_UPLOAD_GROUP_H_
#define FANMILL_LIB_TRANSFER_UPLOAD_GROUP_H_

#include <algorithm>
#include <cstdint>

#include "lib/core/instant.h"

namespace fanmill {

class UploadGroup {
 public:
  static constexpr Duration kWaitMin = Millis(20);
  static constexpr size_t kTasksMax = 512;

  // Returns true if a task with so many bytes should travel alone, because it may not fit.
  bool IsLarge(uint64_t bytes) const { return bytes > bytes_max_; }
  void Add(Instant now, uint64_t bytes_on_disk, uint64_t bytes_in_memory) {
    if (tasks_++ == 0) due_ = now + wait_;
    bytes_ += bytes_on_disk + bytes_in_memory;
    bytes_in_memory_ += bytes_in_memory;
    if (bytes_ >= bytes_max_ || bytes_in_memory_ >= kMemoryBytesMax || tasks_ >= kTasksMax)
      due_ = now;
  }
  Instant due() const { return due_; }
  void Clear() {
    tasks_ = bytes_ = bytes_in_memory_ = 0;
    due_ = kNever;
  }
  // `room` is the result of Upload.
  void OnUploaded(uint64_t room, Duration taken) {
    if (room == UINT64_MAX) return;
    bytes_max_ = std::min(kBytesMax, room / kGroupsInStore);
    wait_ = std::clamp(taken / 2, kWaitMin, kWaitMax);
  }

 private:
  static constexpr Duration kWaitMax = Millis(500);
  static constexpr uint64_t kBytesMax = 256 << 20;
  static constexpr uint64_t kMemoryBytesMax = 16 << 20;
  static constexpr uint64_t kGroupsInStore = 8;  // At least so many fit into the space for inputs.

  uint64_t bytes_max_ = 1 << 20;
  Duration wait_ = kWaitMin;
  uint64_t tasks_ = 0;
  uint64_t bytes_ = 0;
  uint64_t bytes_in_memory_ = 0;
  Instant due_ = kNever;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_TRANSFER_UPLOAD_GROUP_H_
