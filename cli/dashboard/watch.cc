#include "cli/dashboard/watch.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace fanmill::dashboard {
namespace {

// Returns the states of the batches that the page shows.
std::map<uint32_t, pb::BatchState> ShownBatches(const pb::CommandReply& status) {
  std::map<uint32_t, pb::BatchState> all;
  for (const pb::BatchState& state : status.states()) all[state.batch()] = state;
  auto ended = static_cast<size_t>(
      std::ranges::count_if(all, [](const auto& entry) { return IsEnd(entry.second.phase()); }));
  size_t running = 0;
  size_t waiting = 0;
  std::map<uint32_t, pb::BatchState> shown;
  for (const auto& [id, state] : all) {
    const bool fits = IsEnd(state.phase()) ? ended-- <= kEndedBatchesMax
                      : state.started()    ? ++running <= kRunningBatchesMax
                                           : ++waiting <= kWaitingBatchesMax;
    if (fits) shown[id] = state;
  }
  return shown;
}

}  // namespace

Questions Watch::QuestionsFor(const pb::CommandReply& status) const {
  Questions questions;
  bool has_events = false;  // the report of one running batch has those of the workers
  for (const auto& [id, state] : ShownBatches(status)) {
    const auto known = view_.batches.find(id);
    const bool is_new = known == view_.batches.end();
    if (state.started() && (is_new || !known->second.has_last_details)) {
      questions.details.push_back(id);
    }
    const bool wants_report = IsEnd(state.phase())
                                  ? is_new || !known->second.has_last_report
                                  : state.started() && !std::exchange(has_events, true);
    if (wants_report) questions.reports.push_back(id);
  }
  return questions;
}

void Watch::Add(const Sample& sample) {
  const bool is_other_cluster =
      sample.cluster != 0 && view_.cluster != 0 && sample.cluster != view_.cluster;
  if (is_other_cluster || sample.at < view_.at) *this = Watch();  // or the clock was set back
  if (sample.cluster != 0) view_.cluster = sample.cluster;
  view_.at = sample.at;
  NoteOutages(sample);
  if (sample.status.has_value()) {
    view_.timeline.OnMembers(sample.at, *sample.status);
    UpdateBatches(sample, *sample.status);
    view_.status = *sample.status;
    status_at_ = sample.at;
  }
  std::erase_if(view_.throughput, [&sample](const Throughput& step) {
    return step.to <= sample.at - kTimelineSeconds;
  });
  UpdateForecasts(sample);
  if (!sample.activity.has_value()) return;
  std::map<uint32_t, double> usual;
  for (const auto& [id, batch] : view_.batches) {
    if (const std::optional<double> time = batch.UsualRunTime()) usual[id] = *time;
  }
  view_.timeline.OnActivity(sample.at, *sample.activity, usual);
}

void Watch::NoteOutages(const Sample& sample) {
  for (const pb::Role role : {pb::CONTROLLER, pb::VENTILATOR, pb::SINK}) {
    // Only the controller knows where the others are.
    if (role != pb::CONTROLLER && !sample.status.has_value()) return;
    const std::string part = absl::StrCat("The ", std::string(RoleName(role)));
    const auto error = sample.errors.find(role);
    if (error == sample.errors.end()) {
      if (view_.outages.erase(role) > 0) view_.events.Add({sample.at, part, "replies again"});
      continue;
    }
    const auto [outage, is_new] = view_.outages.try_emplace(role, Outage{sample.at, ""});
    outage->second.why = error->second;
    if (is_new) view_.events.Add({sample.at, part, "does not reply", true});
  }
}

void Watch::UpdateBatches(const Sample& sample, const pb::CommandReply& status) {
  const std::map<uint32_t, pb::BatchState> shown = ShownBatches(status);
  std::erase_if(view_.batches,
                [&shown](const auto& entry) { return !shown.contains(entry.first); });
  std::map<uint32_t, const pb::BatchProgress*> earlier;
  for (const pb::BatchProgress& progress : view_.status.batches()) {
    earlier[progress.batch()] = &progress;
  }
  Throughput step{status_at_, sample.at};
  for (const pb::BatchProgress& progress : status.batches()) {
    const uint32_t id = progress.batch();
    const pb::BatchProgress& before =
        earlier.contains(id) ? *earlier[id] : pb::BatchProgress::default_instance();
    uint64_t ok = before.ok();
    uint64_t failed = before.failed();
    uint64_t ok_now = progress.ok();
    uint64_t failed_now = progress.failed();
    if (shown.contains(id)) {
      WatchedBatch& batch = view_.batches[id];
      const bool had_details = batch.details.has_summary();
      ok = std::max(ok, batch.ok());
      failed = std::max(failed, batch.failed_attempts());
      batch.OnProgress(sample.at, progress, shown.at(id), view_.events);
      UpdateBatch(sample, batch);
      ok_now = batch.ok();
      failed_now = had_details ? batch.failed_attempts() : batch.failed();
    }
    // The tasks of a batch that appears late, such as after a restart, did not end in this step.
    if (!earlier.contains(id) && InSeconds(progress.age_us()) > 2 * (step.to - step.from)) continue;
    step.ok += ok_now - std::min(ok, ok_now);
    step.failed += failed_now - std::min(failed, failed_now);
  }
  if (step.from > 0 && step.to > step.from) view_.throughput.push_back(step);
}

void Watch::UpdateBatch(const Sample& sample, WatchedBatch& batch) {
  const uint32_t id = batch.progress.batch();
  if (const auto details = sample.details.find(id); details != sample.details.end()) {
    const pb::BatchDetails before = batch.details;
    batch.OnDetails(sample.at, details->second, view_.events);
    view_.timeline.OnAttempts(sample.at, batch.started, before, batch.details);
  }
  if (const auto report = sample.reports.find(id); report != sample.reports.end()) {
    batch.OnReport(report->second, view_.events);
    for (const pb::WorkerEvent& event : report->second.events()) {
      if (event.kind() != pb::WorkerEvent::DIED) continue;
      view_.timeline.OnDeath(event.worker(), batch.started + InSeconds(event.at_us()),
                             event.death());
    }
  }
  if (!batch.ended()) batch.ExtendCurve(sample.at);
}

void Watch::UpdateForecasts(const Sample& sample) {
  for (auto& [id, batch] : view_.batches) {
    batch.left.reset();
    if (!batch.running()) continue;
    if (!sample.activity.has_value() || !sample.details.contains(id)) {
      batch.forecaster.Skip();
      continue;
    }
    ForecastInput input{batch.progress, batch.details, *sample.activity, sample.at - batch.started};
    for (const pb::BatchActivity& active : sample.activity->batches()) {
      const auto other = view_.batches.find(active.batch());
      if (active.batch() == id || other == view_.batches.end()) continue;
      input.others_worked += other->second.forecaster.worked();
      const pb::BatchProgress& progress = other->second.progress;
      if (!progress.paused()) input.others_work_left += other->second.forecaster.WorkLeft(progress);
    }
    batch.left = batch.forecaster.Update(input);
    // The forecast does not know the delays, and they are all that is left.
    if (batch.progress.wait_kind() == pb::WAIT_BACK_OFF) batch.left.reset();
  }
}

}  // namespace fanmill::dashboard
