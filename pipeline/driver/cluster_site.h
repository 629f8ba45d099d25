// ClusterSite: a cluster as the site of a pipeline. The files travel through its store.
#ifndef FANMILL_PIPELINE_DRIVER_CLUSTER_SITE_H_
#define FANMILL_PIPELINE_DRIVER_CLUSTER_SITE_H_

#include <algorithm>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "lib/transfer/upload_turns.h"
#include "pipeline/driver/run_folder.h"
#include "pipeline/driver/site.h"
#include "pipeline/driver/stored_temporaries.h"

namespace fanmill::pipeline {

class ClusterSite final : public Site {
 public:
  // The folder outlives it.
  ClusterSite(client::Options options, const RunFolder& folder)
      : options_(std::move(options)), folder_(folder), log_(folder.File("batches")) {}

  client::Options ClientOptions() override;
  bool IsCluster() const override { return true; }
  absl::Status Log(client::BatchToken token, const rows::BatchRow& row, bool is_synced) override {
    return log_.Add(token, row, is_synced);
  }
  std::unique_ptr<Carrier> NewCarrier(Delivery& delivery) override;
  absl::Status Print(bool is_stderr, const std::string& text) override;
  void Halt() override { phase = std::max(phase.load(), Phase::kHalting); }
  void Stop() override { phase = Phase::kAborted; }
  void Cancel() override { phase = std::max(phase.load(), Phase::kCancelling); }

  BatchLog& log() { return log_; }
  UploadTurns& turns() { return turns_; }
  // Returns a watch that ends the work when the run stops.
  TransferWatch Watch() const;
  // Hashes the files and their list into the parcel. Thread-safe.
  absl::StatusOr<pb::Content> Pack(ProductBook& book, const FileSets& sets, Parcel& parcel);

 private:
  const client::Options options_;
  const RunFolder& folder_;
  BatchLog log_;
  UploadTurns turns_;
  StoredTemporaries temporaries_;
  std::mutex mutex_;
  // Many tasks may send the same large file. The key has its path and the time of its version.
  std::map<std::string, std::pair<pb::FileEntry, Parcel>> large_files_;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_DRIVER_CLUSTER_SITE_H_
