#include "cli/batch/outlook.h"

#include <algorithm>
#include <cmath>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "lib/core/needs.h"
#include "monitor/dashboard/sampler.h"

namespace fanmill::cli {
namespace {

// Returns the batches that get a forecast. The ones that are not wanted still matter, because they
// take slots until they end. If they are too many, the forecast assumes that they continue.
std::vector<uint32_t> ChooseRunning(const pb::ActivityReply& activity,
                                    const std::set<uint32_t>& wanted) {
  const bool all_fit = std::cmp_less_equal(activity.batches_size(), dashboard::kRunningBatchesMax);
  std::vector<uint32_t> running;
  for (const pb::BatchActivity& batch : activity.batches()) {
    if (running.size() == dashboard::kRunningBatchesMax) break;
    if (all_fit || wanted.contains(batch.batch())) running.push_back(batch.batch());
  }
  return running;
}

// Returns false if `from` lacks the batch.
bool CopyBatch(const pb::CommandReply& from, uint32_t batch, pb::CommandReply& to) {
  const auto progress = std::ranges::find(from.batches(), batch, &pb::BatchProgress::batch);
  const auto state = std::ranges::find(from.states(), batch, &pb::BatchState::batch);
  if (progress == from.batches().end() || state == from.states().end()) return false;
  *to.add_batches() = *progress;
  *to.add_states() = *state;
  return true;
}

// Adds the batches to `to`. It asks the controller for each one that `known` lacks.
void AddStatusOf(client::Cluster& cluster, const std::vector<uint32_t>& batches,
                 const pb::CommandReply& known, pb::CommandReply& to) {
  bool replies = true;
  for (const uint32_t batch : batches) {
    if (CopyBatch(known, batch, to) || !replies) continue;
    const absl::StatusOr<pb::CommandReply> reply = cluster.Status(batch);
    replies = reply.ok() && CopyBatch(*reply, batch, to);
  }
}

// The ventilator does not list tasks that began after a worker's report, so it misses most short
// ones. The run times in the sink show them.
uint64_t RunningTasks(const pb::BatchActivity& batch, const dashboard::RecentPace& pace) {
  constexpr double kFreshSecondsMax = 2;
  if (pace.busy <= 0 || pace.seconds > kFreshSecondsMax) return batch.busy();
  const auto recent = static_cast<uint64_t>(std::max(1.0, std::round(pace.busy)));
  return std::max(batch.busy(), std::min(batch.slots(), recent));
}

struct RoughSpan {
  std::string number;
  std::string_view unit;

  std::string Text() const { return absl::StrCat(number, " ", std::string(unit)); }
};

// A unit starts at 2, where rounding changes the time by a quarter at most.
RoughSpan RoughSpanOf(double seconds) {
  const auto whole = [](double number) { return absl::StrFormat("%.0f", std::max(1.0, number)); };
  const auto tenths = [&whole](double number) {
    return number < 10 ? absl::StrFormat("%.2g", number) : whole(number);
  };
  if (seconds < 120) return {whole(seconds), "s"};
  if (seconds < 120 * 60) return {whole(seconds / 60), "min"};
  if (seconds < 48 * 3600) return {tenths(seconds / 3600), "h"};
  return {tenths(seconds / 86400), "d"};
}

std::string BandText(const dashboard::TimeLeft& left) {
  const RoughSpan least = RoughSpanOf(left.least);
  const RoughSpan most = RoughSpanOf(left.most);
  if (least.Text() == most.Text()) return "";
  return absl::StrCat(" (", least.unit == most.unit ? least.number : least.Text(), " to ",
                      most.Text(), ")");
}

std::string TaskRateText(double per_second) {
  const auto text = [](double rate, const char* unit) {
    return absl::StrCat(rate >= 10 ? absl::StrFormat("%.0f", rate) : absl::StrFormat("%.2g", rate),
                        " tasks/", unit);
  };
  if (per_second >= 1) return text(per_second, "s");
  return per_second * 60 >= 1 ? text(per_second * 60, "min") : text(per_second * 3600, "h");
}

}  // namespace

std::optional<uint64_t> Outlook::SlotsOf(const pb::BatchProgress& batch) const {
  if (!running.has_value()) return std::nullopt;
  return *running * CpusOf(batch.needs());
}

Outlooks Forecasts::Update(client::Cluster& cluster, const pb::CommandReply& status,
                           const std::set<uint32_t>& wanted) {
  const auto first = std::ranges::find_if(status.states(), [&wanted](const pb::BatchState& state) {
    return state.phase() == pb::RUNNING && wanted.contains(state.batch());
  });
  if (first == status.states().end()) return {};
  cluster.SetPatience(kOutlookPatience);
  dashboard::Sample sample;
  sample.at = UnixSeconds();
  pb::CommandReply& sampled = sample.status.emplace();
  *sampled.mutable_members() = status.members();
  AskActivity(cluster, sample, wanted.size() == 1 ? first->batch() : 0);
  const std::vector<uint32_t> running = sample.activity.has_value()
                                            ? ChooseRunning(*sample.activity, wanted)
                                            : std::vector{first->batch()};
  if (sample.activity.has_value()) AskDetails(cluster, running, sample);
  AddStatusOf(cluster, running, status, sampled);
  watch_.Add(sample);

  Outlooks outlooks;
  for (const auto& [role, why] : sample.errors) outlooks.silent.insert(role);
  if (!sample.activity.has_value()) return outlooks;
  outlooks.owners = sample.activity->owners();
  for (const pb::BatchActivity& active : sample.activity->batches()) {
    Outlook& outlook = outlooks.running[active.batch()];
    outlook.running = active.busy();
    const auto watched = watch_.view().batches.find(active.batch());
    if (watched == watch_.view().batches.end() || !sample.details.contains(active.batch()))
      continue;
    const dashboard::WatchedBatch& batch = watched->second;
    outlook.left = batch.left;
    outlook.counts = batch.counts();
    if (batch.progress.paused()) continue;
    outlook.running = RunningTasks(active, batch.forecaster.pace());
    outlook.tasks_per_s = batch.forecaster.pace().tasks_per_s;
  }
  return outlooks;
}

std::string LeftText(const dashboard::TimeLeft& left) {
  return "~" + RoughSpanOf(left.likely).Text();
}

std::string OutlookText(const Outlook& outlook) {
  std::vector<std::string> parts;
  if (outlook.left.has_value()) {
    parts.push_back(absl::StrCat(LeftText(*outlook.left), " left", BandText(*outlook.left)));
  }
  if (outlook.tasks_per_s > 0) parts.push_back(TaskRateText(outlook.tasks_per_s));
  return absl::StrJoin(parts, ", ");
}

}  // namespace fanmill::cli
