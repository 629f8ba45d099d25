#include "cli/batch/outlook.h"

#include <algorithm>
#include <cmath>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "cli/dashboard/sampler.h"

namespace fanmill::cli {
namespace {

// Returns the running batches that get a forecast. The ones that are not wanted still matter,
// because they take slots until they end.
std::vector<uint32_t> ChooseRunning(const pb::CommandReply& status,
                                    const std::set<uint32_t>& wanted) {
  std::vector<uint32_t> running;
  for (const pb::BatchState& state : status.states()) {
    if (state.phase() == pb::RUNNING) running.push_back(state.batch());
  }
  std::ranges::sort(running, {},
                    [&](uint32_t batch) { return std::pair(!wanted.contains(batch), batch); });
  if (running.empty() || !wanted.contains(running.front())) return {};
  running.resize(std::min(running.size(), dashboard::kRunningBatchesMax));
  return running;
}

pb::CommandReply StatusOfOnly(const pb::CommandReply& status,
                              const std::vector<uint32_t>& batches) {
  pb::CommandReply only;
  *only.mutable_members() = status.members();
  for (const pb::BatchProgress& batch : status.batches()) {
    if (std::ranges::count(batches, batch.batch()) > 0) *only.add_batches() = batch;
  }
  for (const pb::BatchState& state : status.states()) {
    if (std::ranges::count(batches, state.batch()) > 0) *only.add_states() = state;
  }
  return only;
}

// The ventilator does not list tasks that began after a worker's report, so it misses most short
// ones. The run times in the sink show them.
uint64_t BusySlots(const pb::BatchActivity& batch, const dashboard::RecentPace& pace) {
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

Outlooks Forecasts::Update(client::Cluster& cluster, const pb::CommandReply& status,
                           const std::set<uint32_t>& wanted) {
  const std::vector<uint32_t> running = ChooseRunning(status, wanted);
  if (running.empty()) return {};
  cluster.SetPatience(kOutlookPatience);
  dashboard::Sample sample;
  sample.at = UnixSeconds();
  sample.status = StatusOfOnly(status, running);
  AskActivity(cluster, sample, wanted.size() == 1 ? running.front() : 0);
  if (sample.activity.has_value()) AskDetails(cluster, running, sample);
  watch_.Add(sample);

  Outlooks outlooks;
  for (const auto& [role, why] : sample.errors) outlooks.silent.insert(role);
  if (!sample.activity.has_value()) return outlooks;
  for (const pb::BatchActivity& active : sample.activity->batches()) {
    Outlook& outlook = outlooks.running[active.batch()];
    outlook.slots = active.busy();
    if (!sample.details.contains(active.batch())) continue;
    const dashboard::WatchedBatch& batch = watch_.view().batches.at(active.batch());
    outlook.left = batch.left;
    outlook.ok = batch.ok();
    outlook.failed = batch.failed();
    if (batch.progress.paused()) continue;
    outlook.slots = BusySlots(active, batch.forecaster.pace());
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
