// BatchFiles: the files and the large values of a public Batch. It connects to the store at its
// first transfer, so a batch without them has no further socket or thread. R175 to R180
#ifndef FANMILL_LIB_API_BATCH_FILES_H_
#define FANMILL_LIB_API_BATCH_FILES_H_

#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "fanmill/client.h"
#include "lib/api/session.h"
#include "lib/client/store.h"
#include "lib/client/task_uploads.h"
#include "lib/transfer/prefetcher.h"

namespace fanmill::client {

// Sets Spec.files if the job may need it. Returns the common files. Throws Error.
Parcel PlanFiles(const Job& job, pb::Spec& spec);

// These three throw Error for a wrong argument.
pb::Content AddFileTo(Parcel& parcel, const std::string& path);
pb::Content AddListTo(Parcel& parcel, const std::map<std::string, Reference>& files);
pb::Content ContentOf(const Reference& reference);

class BatchFiles {
 public:
  using OnWaiting = std::function<void(const std::string& reason)>;

  BatchFiles(Session& session, uint32_t batch, bool is_held, OnWaiting on_waiting);

  // Returns when the store has the parcel durably.
  absl::Status SendCommon(const Parcel& parcel);
  // Passes the task to the writer when the store has its parcel. It may wait for other tasks until
  // Flush or Poll. After an error, only the earlier tasks still wait.
  absl::Status Add(BatchWriter& writer, TaskUploads::Task task);
  absl::Status Flush(BatchWriter& writer) { return uploads_.Flush(writer); }
  // Like Flush, but it does not wait for space in the store.
  absl::Status Poll(BatchWriter& writer);
  size_t unsent() const { return uploads_.size(); }
  absl::StatusOr<std::string> Get(const pb::Content& content, std::string_view label);

  // Returns true if the value of the result is in the store. Its transfer overlaps with others.
  bool OnResult(std::string_view attachment);
  // Returns the oldest such value. The sink may then delete it if it needs space. The call may be
  // repeated after any error but kDataLoss.
  absl::StatusOr<std::string> TakeValue(uint64_t task);
  bool has_returned_files() const { return has_returned_files_; }
  // Call it after the last result. The sink may then delete the large ones.
  void OnAllRead();

 private:
  absl::StatusOr<uint64_t> Upload(std::span<Shipment> shipments, const OnStored& on_stored);
  absl::Status OnNews(const TransferNews& news);

  Session& session_;
  const bool is_held_;
  const OnWaiting on_waiting_;
  Store store_;
  Prefetcher values_{store_.downloader(), Prefetcher::NoFiles};
  TaskUploads uploads_{std::bind_front(&BatchFiles::Upload, this),
                       [](auto&, const absl::Status&, TaskUploads::Send send) { return send(); }};
  bool waits_for_space_ = true;
  bool has_large_results_ = false;
  bool has_returned_files_ = false;  // These wait for `fanmill results`.
};

}  // namespace fanmill::client

#endif  // FANMILL_LIB_API_BATCH_FILES_H_
