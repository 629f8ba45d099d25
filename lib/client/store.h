// Store: a client's access to the files of one batch in the sink. The stores of a connection share
// one socket, which follows a sink that has moved. Not thread-safe.
#ifndef FANMILL_LIB_CLIENT_STORE_H_
#define FANMILL_LIB_CLIENT_STORE_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <span>
#include <vector>

#include "absl/status/statusor.h"
#include "lib/client/cluster.h"
#include "lib/transfer/download.h"
#include "lib/transfer/snapshots.h"
#include "lib/transfer/upload.h"

namespace fanmill::client {

// Starts the handshake of that socket, so that the first transfer need not wait for it.
absl::Status OpenStore(Cluster& cluster);
// Likewise, but it never waits. It does nothing unless Options::known has the sink's port.
void PrepareStore(Cluster& cluster);

class Store {
 public:
  // Names the returned files of a task of any batch.
  struct Returned {
    uint32_t batch;
    uint64_t stamp;
    uint64_t task;
    pb::Content list;
  };

  // The cluster outlives it. `on_news` may be null. With `on_outage`, a silent sink is waited for,
  // and reported as by BatchWriter::OnOutage. Without it, the cluster's patience is the limit.
  Store(Cluster& cluster, uint32_t batch, TransferWatch on_news = nullptr,
        std::function<void(bool silent)> on_outage = nullptr);

  // As fanmill::Upload.
  absl::StatusOr<uint64_t> Upload(std::span<const Shipment> shipments,
                                  const OnStored& on_stored = {}) {
    return fanmill::Upload(*link_, batch_, shipments, watch_, on_stored);
  }
  Downloader downloader() { return {*link_, batch_, watch_}; }
  absl::StatusOr<std::vector<pb::Snapshot>> Snapshots(const RangeSet* tasks, bool fetches) {
    return ListSnapshots(*link_, batch_, tasks, fetches, watch_);
  }
  // Records that the caller has the files and the value of a task, which have so many bytes. The
  // sink keeps their `list`.
  absl::Status NoteDelivered(uint64_t task, uint64_t bytes, const pb::Content& list = {});
  bool IsReportDue() const { return noted_bytes_ >= kNotedBytesMax; }
  // Reports those tasks, so the sink may delete their files. Like DropReturned and DropInputs, it
  // does not wait for the reply. R187
  absl::Status ReportNoted();
  void ForgetNoted() { noted_.clear(); }
  // Waits until the sink has all reports. The destructor withdraws the others.
  absl::Status AwaitReports() { return AwaitReportsBut(0); }
  // Reports that all returned files are written, so the sink may delete them, and waits. R180
  absl::Status ReportDelivered();
  Returned ReturnedBy(uint64_t task, const pb::Content& list) const;
  // Lets the sink delete these files at once. It keeps their lists. R187
  absl::Status DropReturned(std::span<const Returned> tasks);
  // Likewise for the inputs of these tasks. The common files have the number 0. R205
  absl::Status DropInputs(pb::Hold::Kind kind, std::span<const uint64_t> tasks);

  // It also ends the work when the cluster's options report an interrupt.
  const TransferWatch& watch() const { return watch_; }
  // Finds the sink. Call it before the first transfer.
  absl::Status Connect(bool again = false);

 private:
  static constexpr uint64_t kNotedBytesMax = 1 << 20;

  absl::Status AddDelivered(uint64_t task, const pb::Content& list, std::vector<pb::Hold>& holds);
  absl::Status Report(uint32_t batch, std::span<const pb::Hold> holds, bool releases);
  absl::Status SendReport(uint32_t batch, pb::StoreRequest request);
  absl::Status AwaitReportsBut(size_t open);
  absl::Status OnNews(const TransferNews& news);

  Cluster& cluster_;
  const uint32_t batch_;
  const TransferWatch on_news_;
  const std::function<void(bool)> on_outage_;
  const TransferWatch watch_ = [this](const TransferNews& news) { return OnNews(news); };
  const std::shared_ptr<StoreLink> link_;
  std::deque<StoreLink::Exchange> reports_;  // They lack their replies.
  std::vector<pb::Hold> noted_;
  uint64_t noted_bytes_ = 0;  // since the last ReportNoted
  Instant next_look_up_{};
  bool is_silent_ = false;
};

}  // namespace fanmill::client

#endif  // FANMILL_LIB_CLIENT_STORE_H_
