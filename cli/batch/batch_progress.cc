#include "cli/batch/batch_progress.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "batch/submit/ready_offers.h"
#include "cli/batch/outlook.h"
#include "fleet/jobs/jobs_view.h"
#include "lib/core/count_text.h"
#include "lib/core/printable.h"
#include "lib/terminal/progress.h"

namespace fanmill::cli {
namespace {

constexpr auto kLineSampleEvery = std::chrono::seconds(1);
constexpr size_t kLineReasonBytesMax = 400;

ProgressFacts FactsOfBatch(const pb::BatchProgress& batch, const Outlook& outlook) {
  const BatchCounts counts = outlook.counts.value_or(CountsOf(batch));
  ProgressFacts facts;
  facts.failed = counts.failed;
  facts.done = counts.finished();
  if (batch.sealed()) facts.total = counts.tasks;
  facts.running = static_cast<uint32_t>(outlook.running.value_or(0));
  facts.tasks_per_s = outlook.tasks_per_s;
  if (const auto& left = outlook.left; left.has_value()) {
    facts.eta = {FromSeconds(left->likely), FromSeconds(left->least), FromSeconds(left->most)};
  }
  return facts;
}

}  // namespace

class BatchProgressLine::Shown {
 public:
  Shown(ClusterOptions options, uint32_t batch, std::string label)
      : options_(std::move(options)), batch_(batch), label_(std::move(label)) {}
  ~Shown() {
    {
      const std::lock_guard lock(mutex_);
      over_ = true;
    }
    changed_.notify_all();
    thread_.join();
  }

 private:
  void Run() {
    std::unique_ptr<client::Cluster> cluster;
    std::optional<Progress> line;
    while (AwaitNextSample()) {
      if (cluster == nullptr) {
        auto opened = Connect(options_, OnSignal::kStopWaiting, [this] { return over_.load(); });
        if (!opened.ok()) continue;
        cluster = *std::move(opened);
        cluster->SetPatience(kOutlookPatience);
      }
      if (!TakeSample(*cluster) || line.has_value()) continue;
      line.emplace(CanRedraw() ? Progress::Style::kRedrawn : Progress::Style::kPrinted, [this] {
        const std::lock_guard lock(mutex_);
        return facts_;
      });
    }
  }

  bool AwaitNextSample() {
    std::unique_lock lock(mutex_);
    return !changed_.wait_for(lock, kLineSampleEvery, [this] { return over_.load(); });
  }

  // Returns false if the controller has not described the batch.
  bool TakeSample(client::Cluster& cluster) {
    const pb::CommandReply status = cluster.Status(batch_).value_or(pb::CommandReply());
    const auto batch = std::ranges::find(status.batches(), batch_, &pb::BatchProgress::batch);
    if (batch == status.batches().end() || batch->only_phase()) {
      const std::lock_guard lock(mutex_);
      facts_.eta.reset();
      facts_.tasks_per_s = 0;
      return false;
    }
    ProgressFacts facts =
        FactsOfBatch(*batch, forecasts_.Update(cluster, status, {batch_}).Of(batch_));
    facts.label = label_;
    if (!batch->passing() || facts.running == 0) {
      const std::string why = HasLastingCluster() ? WaitingInFleet(options_.controller, *batch)
                                                  : WaitingWithoutAdvice(status);
      facts.waiting = Printable(why, kLineReasonBytesMax);
    }
    const std::lock_guard lock(mutex_);
    facts_ = std::move(facts);
    return true;
  }

  const ClusterOptions options_;
  const uint32_t batch_;
  const std::string label_;
  Forecasts forecasts_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::atomic<bool> over_{false};
  ProgressFacts facts_;  // guarded by mutex_
  std::thread thread_{[this] { Run(); }};
};

Option* AddProgressFlag(CommandSpec& command, bool& progress) {
  return command
      .AddFlag("--progress", progress,
               "show progress even where it is off by default: if stdout is a pipe, or as a line "
               "every 10 s if stderr is no terminal")
      ->Group(kOutputOptions);
}

std::string WaitingWithoutAdvice(const pb::CommandReply& status) {
  if (status.batches().empty()) return "";
  const pb::BatchProgress& batch = status.batches(0);
  if (batch.wait_kind() == pb::WAIT_SERVER) return "no contact with the ventilator or the sink";
  if (batch.wait_kind() == pb::WAIT_SINK_FULL) {
    return "no space left for results; the tasks continue when $TMPDIR or /var/tmp has free space. "
           "Delete other files there, or run again with TMPDIR on a larger disk";
  }
  const auto joining = std::ranges::count_if(status.members(), client::IsJoiningWorker);
  if (joining == 0 || batch.started() || !client::LacksWorkers(batch.wait_kind()))
    return batch.waiting();
  const std::string unmet = ReadyOffers(status).WhyNoneSuits(batch);
  return absl::StrCat(unmet.empty() ? "waiting for workers" : unmet, "; ",
                      CountText(joining, "worker"), " still joining");
}

BatchProgressLine::BatchProgressLine(const ClusterOptions& options, uint32_t batch, bool always,
                                     bool names_batch) {
  if (!always && !ProgressFits()) return;
  shown_ = std::make_unique<Shown>(options, batch,
                                   names_batch ? absl::StrCat("batch ", batch, ": ") : "");
}

BatchProgressLine::~BatchProgressLine() = default;

}  // namespace fanmill::cli
