#include "lib/client/task_uploads.h"

#include <algorithm>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "lib/core/status_macros.h"
#include "lib/os/clock.h"
#include "lib/transfer/file_fault.h"
#include "lib/transfer/thread_waits.h"

namespace fanmill::client {
namespace {

constexpr Duration kGroupWaitMax = Millis(500);
constexpr uint64_t kGroupBytesMax = 256 << 20;
constexpr uint64_t kGroupMemoryBytesMax = 16 << 20;
constexpr uint64_t kGroupsInStore = 8;  // At least so many fit into the space for inputs.
constexpr size_t kShipmentsPerTask = 2;

}  // namespace

// A large task travels alone, because it may not fit.
absl::Status TaskUploads::Add(BatchWriter& writer, Task task, bool at_once) {
  const uint64_t in_memory =
      task.rest.bytes() + task.payload.size() + task.attachment.files().size();
  const uint64_t bytes = task.files.bytes() + in_memory;
  if (bytes > bytes_max_) RETURN_IF_ERROR(Flush(writer));
  if (tasks_.empty()) group_ = {.due = Now() + wait_};
  tasks_.push_back(std::move(task));
  group_.bytes += bytes;
  group_.bytes_in_memory += in_memory;
  const bool is_full = group_.bytes >= bytes_max_ || tasks_.size() >= kTasksMax ||
                       group_.bytes_in_memory >= kGroupMemoryBytesMax;
  if (!at_once && !is_full && Now() < group_.due) return absl::OkStatus();
  absl::Status sent = Flush(writer);
  if (!tasks_.empty()) tasks_.pop_back();
  return sent;
}

absl::Status TaskUploads::Flush(BatchWriter& writer) {
  if (tasks_.empty()) return absl::OkStatus();
  const absl::Status together = SendFirst(tasks_.size(), writer);
  if (!absl::IsResourceExhausted(together) && FaultOf(together) != FileFault::kChanged)
    RETURN_IF_ERROR(together);
  while (!tasks_.empty())
    RETURN_IF_ERROR(send_alone_(tasks_.front(), together, [&] { return SendFirst(1, writer); }));
  group_ = {};
  return absl::OkStatus();
}

// The first tasks start while the files of the others travel.
absl::Status TaskUploads::SendFirst(size_t count, BatchWriter& writer) {
  const uint64_t first = writer.added();
  std::vector<Shipment> shipments;
  for (size_t i = 0; i < count; ++i) {
    for (const Parcel* parcel : {&tasks_[i].files, &tasks_[i].rest})
      shipments.push_back({pb::Hold::OF_TASK, first + i, parcel});
  }
  const auto appended = [&] { return static_cast<ptrdiff_t>(writer.added() - first); };
  // A callback of the library's user may throw.
  const absl::Cleanup drop = [&] { tasks_.erase(tasks_.begin(), tasks_.begin() + appended()); };
  const OnStored append = [&](size_t stored) {
    const TimedWait wait(&ThreadWaits::ignored);
    while (writer.added() < first + stored / kShipmentsPerTask) {
      const Task& task = tasks_[appended()];
      RETURN_IF_ERROR(writer.Add(task.payload, task.cost, task.attachment.SerializeAsString()));
    }
    return writer.Flush();
  };
  const Instant began = Now();
  ASSIGN_OR_RETURN(const uint64_t room, upload_(shipments, append));
  if (room != UINT64_MAX) {
    bytes_max_ = std::min(kGroupBytesMax, room / kGroupsInStore);
    wait_ = std::clamp((Now() - began) / 2, kWaitMin, kGroupWaitMax);
  }
  return append(shipments.size());
}

}  // namespace fanmill::client
