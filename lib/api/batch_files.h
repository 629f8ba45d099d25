// BatchFiles: the files and the large values of a public Batch. It connects to the store at its
// first transfer, so a batch without them has no further socket or thread. R175 to R180
#ifndef FANMILL_LIB_API_BATCH_FILES_H_
#define FANMILL_LIB_API_BATCH_FILES_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "fanmill/client.h"
#include "lib/api/session.h"
#include "lib/client/store.h"

namespace fanmill::client {

// Sets Spec.files if the job needs it, or if it cannot keep a worker from the batch. Returns the
// common files. Throws Error.
Parcel PlanFiles(Session& session, const Job& job, pb::Spec& spec);

// These three throw Error for a wrong argument.
pb::Content AddFileTo(Parcel& parcel, const std::string& path);
pb::Content AddListTo(Parcel& parcel, const std::map<std::string, Reference>& files);
pb::Content ContentOf(const Reference& reference);

class BatchFiles {
 public:
  using OnWaiting = std::function<void(const std::string& reason)>;

  BatchFiles(Session& session, uint32_t batch, OnWaiting on_waiting)
      : session_(session), batch_(batch), on_waiting_(std::move(on_waiting)) {}

  // Returns when the store has the parcel durably.
  absl::Status Send(const Parcel& parcel, pb::Hold::Kind kind, uint64_t task = 0,
                    bool is_held = false);
  absl::StatusOr<std::string> Get(const pb::Content& content, std::string_view label);

  // Returns the reference to the value of a result, if the attachment has one.
  std::optional<pb::Content> OnResult(std::string_view attachment);
  // Returns that value. The sink may then delete it if it needs space.
  absl::StatusOr<std::string> TakeValue(uint64_t task, const pb::Content& value);
  bool has_returned_files() const { return has_returned_files_; }
  // Call it after the last result. The sink may then delete the large ones.
  void OnAllRead();

 private:
  absl::Status Connect();

  Session& session_;
  const uint32_t batch_;
  const OnWaiting on_waiting_;
  std::optional<Store> store_;
  bool has_large_results_ = false;
  bool has_returned_files_ = false;  // These wait for `fanmill results`.
};

}  // namespace fanmill::client

#endif  // FANMILL_LIB_API_BATCH_FILES_H_
