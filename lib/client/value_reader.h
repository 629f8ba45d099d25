// ValueReader: the input values of a batch's tasks, from the ventilator's manifest. It reads them
// in the order of the tasks, as far as it has to. A caller that forgets each task after its result
// needs about as much memory as the ventilator did for the batch. R134
#ifndef FANMILL_LIB_CLIENT_VALUE_READER_H_
#define FANMILL_LIB_CLIENT_VALUE_READER_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "lib/client/cluster.h"
#include "lib/command/placeholders.h"
#include "lib/core/instant.h"

namespace fanmill::client {

// Errors: kNotFound, the values are not stored; kDataLoss, the task's value is damaged or deleted;
// kUnavailable, the ventilator did not deliver within the patience, and the call may be repeated;
// kPermissionDenied, the batch is another owner's, and is not shared (R296).
class ValueReader {
 public:
  // The cluster outlives the reader.
  ValueReader(Cluster& cluster, uint32_t batch);
  ~ValueReader();

  // Returns the spec with which the batch was opened. That of another owner's private batch has
  // only the public settings.
  absl::StatusOr<pb::Spec> ReadSpec();
  // After ReadSpec: why this user may not retry the batch or see its variables, or "". R236
  const std::string& not_owner() const { return not_owner_; }
  // After ReadSpec: the refusal if this user may not read the values and the outputs.
  const absl::Status& access() const { return access_; }
  // Returns the payload with which the task was submitted. REQUIRES: the task is not forgotten.
  absl::StatusOr<std::string> Of(uint64_t task);
  // Returns true if the ventilator has stored the task, so that Of does not wait for it.
  absl::StatusOr<bool> IsStored(uint64_t task);
  bool has_read(uint64_t task) const { return task < read_; }  // It needs no further request.
  bool has_read_all() const { return read_ == UINT64_MAX; }    // The batch gets no more tasks.
  // Frees memory. Call it at most once for each task, after Of.
  void Forget(uint64_t task);
  // Forgets all tasks below this one, also those that have not been read yet.
  void SkipTo(uint64_t task);
  // Returns the cost that was declared for this task alone. REQUIRES: Of has returned its payload.
  std::optional<Duration> CostOf(uint64_t task);
  // Returns the task's serialised Attachment, or "". REQUIRES: as for CostOf.
  std::string AttachmentOf(uint64_t task);

 private:
  struct Block;                                               // the tasks of one append
  using Blocks = std::map<uint64_t, std::unique_ptr<Block>>;  // by the task after its last one

  absl::Status Fetch();
  Blocks::iterator Find(uint64_t task);

  Cluster& cluster_;
  uint32_t batch_;
  std::optional<pb::Spec> spec_;
  std::string not_owner_;
  absl::Status access_;
  uint64_t cursor_ = 0;
  uint64_t asked_ = 0;    // the request that has no reply yet; 0: none
  uint64_t read_ = 0;     // all tasks below it were read
  uint64_t skipped_ = 0;  // all tasks below it are forgotten
  Blocks blocks_;
};

// Returns kPermissionDenied if the ventilator reports that this user may not read the batch. The
// sink can refuse a read only after the batch's start, so a command that would wait asks here
// first.
absl::Status CheckReadable(Cluster& cluster, const pb::BatchProgress& batch);

}  // namespace fanmill::client

#endif  // FANMILL_LIB_CLIENT_VALUE_READER_H_
