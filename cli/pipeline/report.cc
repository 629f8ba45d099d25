// The verbs that show the summary of the last run.
#include "pipeline/views/report.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "batch/output/text_file.h"
#include "cli/pipeline/watcher.h"
#include "lib/client/await.h"
#include "lib/client/details_reader.h"
#include "lib/report/time_facts.h"
#include "lib/terminal/stdout.h"
#include "pipeline/views/status.h"

namespace fanmill::pipeline {
namespace {

// The rest of the report needs no cluster, so it does not wait long for one.
constexpr Duration kReportsPatience = Seconds(2);
constexpr size_t kDetailedBatchesMax = 16;

// Details are large, and only those of the batches with the most work can show a slow worker.
void AddDetails(client::Cluster& cluster, rows::Summary& summary) {
  std::vector<rows::BatchTimes*> chosen;
  for (rows::BatchTimes& batch : *summary.mutable_batches()) {
    if (NeedsDetails(batch.report())) chosen.push_back(&batch);
  }
  std::ranges::stable_sort(chosen, std::greater(), [](const rows::BatchTimes* batch) {
    return batch->report().summary().run_us();
  });
  chosen.resize(std::min(chosen.size(), kDetailedBatchesMax));
  for (rows::BatchTimes* batch : chosen) {
    auto details = client::ReadDetails(cluster, batch->report().batch(), pb::DetailsRequest::ALL);
    if (absl::IsUnavailable(details.status())) return;
    if (details.ok()) *batch->mutable_details() = *std::move(details);
  }
}

// Adds nothing unless the cluster has the report of each batch of the run.
void AddBatchReports(const Request& request, const RunFolder& folder, rows::Summary& summary) {
  const auto has_batches = [](const auto& stage) { return !stage.batches().empty(); };
  if (std::ranges::none_of(summary.stages(), has_batches)) return;
  const absl::StatusOr<rows::Order> order = folder.ReadOrder();
  const auto cluster = order.ok() ? Reach(request.state, *order, kReportsPatience) : order.status();
  if (!cluster.ok()) return;
  rows::Transfers transfers;
  google::protobuf::RepeatedPtrField<rows::BatchTimes> batches;
  for (const rows::StageSummary& stage : summary.stages()) {
    bool is_link_bound = false;
    for (const uint32_t batch : stage.batches()) {
      absl::StatusOr<pb::BatchReport> report =
          client::AwaitReport(**cluster, batch, summary.state() == rows::Summary::DONE);
      // A new cluster may have another batch with this number.
      if (!report.ok() || report->group() != order->run()) return;
      const TimingReport timing = MakeTimingReport(*report);
      AddFileBytes(timing.file_bytes, *transfers.mutable_bytes());
      is_link_bound |= timing.IsLinkBound();
      *batches.Add()->mutable_report() = *std::move(report);
    }
    if (is_link_bound) transfers.add_link_bound(stage.name());
  }
  *summary.mutable_batches() = std::move(batches);
  AddDetails(**cluster, summary);
  *summary.mutable_transfers() = std::move(transfers);
}

// Returns null if no earlier run is kept.
std::unique_ptr<rows::Summary> EarlierSummary(const Request& request) {
  const RunFolder folder = request.folder.Earlier();
  absl::StatusOr<rows::Summary> summary = folder.ReadSummary();
  if (!summary.ok() || !HasTimes(*summary)) return nullptr;
  if (!HasEnded(*summary)) summary->set_state(rows::Summary::STOPPED);
  AddBatchReports(request, folder, *summary);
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
  AddBatchReports(request, request.folder, *summary);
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
