// The verbs that show the summary of the last run.
#include "cli/pipeline/views/report.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "cli/base/stdout.h"
#include "cli/output/text_file.h"
#include "cli/pipeline/views/status.h"
#include "cli/pipeline/watcher.h"
#include "lib/client/await.h"
#include "lib/report/timing_report.h"

namespace fanmill::pipeline {
namespace {

// The rest of the report needs no cluster, so it does not wait long for one.
constexpr Duration kTransfersPatience = Seconds(2);

// Sums the waits of each worker over its batches, and keeps the longest sums.
void AddLongestWaits(const std::vector<LinkWait>& waits, rows::Transfers& transfers) {
  std::map<std::pair<LinkWait::Kind, std::string>, rows::LinkWait> sums;
  for (const LinkWait& wait : waits) {
    rows::LinkWait& sum = sums[{wait.kind, wait.worker}];
    sum.set_name(wait.worker);
    sum.set_us(static_cast<int64_t>(sum.us() + wait.us));
    sum.set_bytes(sum.bytes() + wait.bytes);
    rows::LinkWait& longest = wait.kind == LinkWait::Kind::kRemote ? *transfers.mutable_for_remote()
                                                                   : *transfers.mutable_for_sink();
    if (sum.us() > longest.us()) longest = sum;
  }
}

// Adds nothing unless the cluster has the report of each batch of the run.
void AddTransfers(const Request& request, const RunFolder& folder, rows::Summary& summary) {
  const auto has_batches = [](const auto& stage) { return !stage.batches().empty(); };
  if (std::ranges::none_of(summary.stages(), has_batches)) return;
  const absl::StatusOr<rows::Order> order = folder.ReadOrder();
  const auto cluster =
      order.ok() ? Reach(request.state, *order, kTransfersPatience) : order.status();
  if (!cluster.ok()) return;
  rows::Transfers transfers;
  std::vector<LinkWait> waits;
  for (const rows::StageSummary& stage : summary.stages()) {
    bool is_link_bound = false;
    for (const uint32_t batch : stage.batches()) {
      const absl::StatusOr<pb::BatchReport> report =
          client::AwaitReport(**cluster, batch, summary.state() == rows::Summary::DONE);
      // A new cluster may have another batch with this number.
      if (!report.ok() || report->group() != order->run()) return;
      const TimingReport timing = MakeTimingReport(*report);
      AddFileBytes(timing.file_bytes, *transfers.mutable_bytes());
      is_link_bound |= timing.IsLinkBound();
      for (const LinkWait& wait : WaitsOfWorkers(timing)) waits.push_back(wait);
    }
    if (is_link_bound) transfers.add_link_bound(stage.name());
  }
  AddLongestWaits(waits, transfers);
  *summary.mutable_transfers() = std::move(transfers);
}

// Returns null if no earlier run is kept.
std::unique_ptr<rows::Summary> EarlierSummary(const Request& request) {
  const RunFolder folder = request.folder.Earlier();
  absl::StatusOr<rows::Summary> summary = folder.ReadSummary();
  if (!summary.ok() || !HasTimes(*summary)) return nullptr;
  if (!HasEnded(*summary)) summary->set_state(rows::Summary::STOPPED);
  AddTransfers(request, folder, *summary);
  return std::make_unique<rows::Summary>(*std::move(summary));
}

}  // namespace

int Status(const Request& request) {
  const absl::StatusOr<rows::Summary> summary = PresentSummary(request);
  if (!summary.ok()) return cli::Complain(summary.status());
  return cli::PrintOut(request.json ? StatusJson(*summary) : StatusText(*summary));
}

int Report(const Request& request) {
  absl::StatusOr<rows::Summary> summary = PresentSummary(request);
  if (!summary.ok()) return cli::Complain(summary.status());
  AddTransfers(request, request.folder, *summary);
  const auto earlier = WasIdle(*summary) ? EarlierSummary(request) : nullptr;
  if (!request.html.empty()) {
    absl::StatusOr<cli::TextFile> file = cli::TextFile::CreatePrivate(request.html);
    absl::Status written =
        file.ok() ? file->Append(ReportHtml(*summary, earlier.get())) : file.status();
    if (written.ok()) written = file->Flush();
    if (!written.ok()) return cli::Complain(written);
    if (!request.json) return cli::kExitOk;
  }
  return cli::PrintOut(request.json ? ReportJson(*summary, earlier.get())
                                    : ReportText(*summary, earlier.get()));
}

}  // namespace fanmill::pipeline
