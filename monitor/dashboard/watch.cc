#include "monitor/dashboard/watch.h"

#include <algorithm>
#include <cmath>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/core/limits.h"
#include "lib/core/stamp.h"

namespace fanmill::dashboard {
namespace {

// Returns the states of the batches that the page shows.
std::map<uint32_t, pb::BatchState> ShownBatches(const pb::CommandReply& status) {
  std::set<uint32_t> busy;
  for (const pb::BatchProgress& batch : status.batches()) {
    if (batch.outstanding() > 0) busy.insert(batch.batch());
  }
  std::vector<const pb::BatchState*> all;
  for (const pb::BatchState& state : status.states()) all.push_back(&state);
  std::ranges::sort(all, {}, [&busy](const pb::BatchState* state) {
    return std::pair(IsEnd(state->phase()) || !busy.contains(state->batch()), state->batch());
  });
  auto ended = static_cast<size_t>(
      std::ranges::count_if(all, [](const auto* state) { return IsEnd(state->phase()); }));
  size_t running = 0;
  size_t waiting = 0;
  std::map<uint32_t, pb::BatchState> shown;
  for (const pb::BatchState* state : all) {
    const bool fits = IsEnd(state->phase()) ? ended-- <= kEndedBatchesMax
                      : state->started()    ? ++running <= kRunningBatchesMax
                                            : ++waiting <= kWaitingBatchesMax;
    if (fits) shown[state->batch()] = *state;
  }
  return shown;
}

// Returns true if `other` gets only the slots that `batch` leaves free. R162
bool YieldsTo(const pb::BatchProgress& other, const pb::BatchProgress& batch) {
  if (other.owner() == batch.owner()) return other.priority() < batch.priority();
  return other.priority() < 0 && batch.priority() >= 0;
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
  const auto is_other_batch = [this](const pb::BatchProgress& now) {  // R213
    const auto known = view_.batches.find(now.batch());
    return known != view_.batches.end() &&
           StampsDiffer(now.stamp(), known->second.progress.stamp());
  };
  if (sample.status.has_value() && std::ranges::any_of(sample.status->batches(), is_other_batch))
    *this = Watch();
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
  view_.owners.Clear();
  if (!sample.activity.has_value()) return;
  view_.owners = sample.activity->owners();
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
  std::map<uint32_t, Counted> counted;
  Throughput step{status_at_, sample.at};
  for (const pb::BatchProgress& progress : status.batches()) {
    const uint32_t id = progress.batch();
    const bool is_known = counted_.contains(id);
    Counted before = is_known ? counted_.at(id) : Counted();
    const BatchCounts reported = CountsOf(progress);
    Counted now = counted[id] = {reported.ok, reported.failed, progress.closed()};
    if (shown.contains(id)) {
      WatchedBatch& batch = view_.batches[id];
      const bool had_details = batch.details.has_summary();
      before.ok = std::max(before.ok, batch.counts().ok);
      before.failed =
          std::max(before.failed - std::min(before.failed, batch.skipped), batch.failed_attempts());
      batch.OnProgress(sample.at, progress, shown.at(id), view_.events);
      UpdateBatch(sample, batch);
      now.ok = batch.counts().ok;
      now.failed = had_details ? batch.failed_attempts()
                               : std::min(batch.counts().failed, batch.failed_attempts());
    }
    // The tasks of a batch that appears late, such as after a restart, did not end in this step.
    const bool is_late = InSeconds(progress.age_us()) > 2 * (step.to - step.from);
    if (!is_known && is_late && view_.status.omitted().empty()) continue;
    step.ok += now.ok - std::min(before.ok, now.ok);
    step.failed += now.failed - std::min(before.failed, now.failed);
  }
  if (step.from > 0 && step.to > step.from) view_.throughput.push_back(step);
  // A batch that the status omits may be listed again. R174
  for (const auto& [id, counts] : counted_) {
    if (status.omitted().empty() || counted.size() >= kBatchesMax) break;
    if (!counts.closed) counted.try_emplace(id, counts);
  }
  counted_ = std::move(counted);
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
      if (active.batch() != id) AddOther(active, input);
    }
    batch.left = batch.forecaster.Update(input);
    // The forecast does not know the delays of retries, or when a worker or a store will appear.
    const pb::WaitKind wait = batch.progress.wait_kind();
    if (wait == pb::WAIT_BACK_OFF || wait == pb::WAIT_NO_WORKER || wait == pb::WAIT_REMOTE)
      batch.left.reset();
  }
}

void Watch::AddOther(const pb::BatchActivity& active, ForecastInput& input) const {
  const auto found = view_.batches.find(active.batch());
  if (found == view_.batches.end()) {  // Its end is not known, so the present shares stay.
    input.others_busy += static_cast<double>(active.busy());
    input.others_work_left = HUGE_VAL;
    return;
  }
  const WatchedBatch& other = found->second;
  const double places = PlacesTaken(other.progress, input.progress);
  input.others_busy += places * static_cast<double>(active.busy());
  input.others_worked += places * other.forecaster.worked();
  const bool stands = other.progress.paused() || other.progress.wait_kind() == pb::WAIT_NO_WORKER;
  if (stands || places == 0 || YieldsTo(other.progress, input.progress)) return;
  input.others_work_left += places * other.forecaster.WorkLeft(other.progress);
}

}  // namespace fanmill::dashboard
