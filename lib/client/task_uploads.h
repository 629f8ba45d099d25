// TaskUploads: appends tasks to a batch when the store has their files. A group of tasks shares the
// round trips and the commits of one upload. The first group is small, so that its tasks start
// soon. The longer an upload takes, the longer the next group may gather. It prints nothing. R177
#ifndef FANMILL_LIB_CLIENT_TASK_UPLOADS_H_
#define FANMILL_LIB_CLIENT_TASK_UPLOADS_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "lib/client/batch_writer.h"
#include "lib/transfer/upload.h"

namespace fanmill::client {

class TaskUploads {
 public:
  static constexpr Duration kWaitMin = Millis(20);
  static constexpr size_t kTasksMax = 512;

  struct Task {
    std::string payload;
    std::optional<Duration> cost = {};
    uint64_t number = 0;  // as users see it
    pb::Attachment attachment = {};
    Parcel files = {};  // on the disk
    Parcel rest = {};   // in memory
  };
  // Does what Store::Upload does. It may add to the shipments.
  using Upload = std::function<absl::StatusOr<uint64_t>(std::span<Shipment>, const OnStored&)>;
  // Gets each task of a group that does not fit, or whose files have changed; `why` is that error.
  // It may change the task before each call of `send`. The task is gone once that call succeeds.
  using Send = absl::FunctionRef<absl::Status()>;
  using SendAlone = std::function<absl::Status(Task& task, const absl::Status& why, Send send)>;

  TaskUploads(Upload upload, SendAlone send_alone)
      : upload_(std::move(upload)), send_alone_(std::move(send_alone)) {}

  // The task may wait for others until Flush. After an error, only earlier tasks still wait.
  absl::Status Add(BatchWriter& writer, Task task, bool at_once = false);
  absl::Status Flush(BatchWriter& writer);
  size_t size() const { return tasks_.size(); }
  Instant due() const { return group_.due; }

 private:
  struct Group {
    uint64_t bytes = 0;
    uint64_t bytes_in_memory = 0;
    Instant due = kNever;
  };

  absl::Status SendFirst(size_t count, BatchWriter& writer);

  const Upload upload_;
  const SendAlone send_alone_;
  std::deque<Task> tasks_;
  Group group_;
  uint64_t bytes_max_ = 1 << 20;  // of a group
  Duration wait_ = kWaitMin;
};

}  // namespace fanmill::client

#endif  // FANMILL_LIB_CLIENT_TASK_UPLOADS_H_
