#include "batch/output/worker_hosts.h"

#include "lib/core/printable.h"
#include "lib/os/clock.h"

namespace fanmill::cli {
namespace {

// Results do not wait again and again for a controller that is silent or does not know the worker.
constexpr Duration kAskAgainAfter = Seconds(5);
constexpr size_t kHostBytesShown = 255;

}  // namespace

std::string WorkerHosts::Of(const client::Result& result) {
  if (!result.host.empty()) return Printable(result.host, kHostBytesShown);
  const uint32_t worker = result.worker;
  const auto known = hosts_.find(worker);
  if (known != hosts_.end()) return known->second;
  if (cluster_ == nullptr || Now() < ask_at_) return "";
  const absl::StatusOr<pb::BatchReport> report = cluster_->ReportOf(batch_);
  if (report.ok()) {  // a restarted controller may have forgotten some: they stay known
    for (const pb::WorkerReport& each : report->workers()) {
      hosts_[each.number()] = Printable(each.host(), kHostBytesShown);
    }
  }
  const auto found = hosts_.find(worker);
  if (found != hosts_.end()) return found->second;
  ask_at_ = After(Now(), kAskAgainAfter);
  return "";
}

}  // namespace fanmill::cli
