#include "slurm/query/elements.h"

#include <algorithm>
#include <csignal>
#include <optional>
#include <span>

#include "absl/strings/str_cat.h"
#include "lib/client/result_reader.h"
#include "lib/core/limits.h"
#include "lib/os/clock.h"
#include "lib/terminal/command.h"

namespace fanmill::slurm {
namespace {

Duration FromUs(uint64_t us) { return Micros(static_cast<int64_t>(us)); }

std::span<Element> ElementsOf(Job& job, uint64_t begin, uint64_t end) {
  const auto from = [&job](uint64_t task) {
    return std::ranges::lower_bound(job.elements, task, {}, &Element::task);
  };
  return {from(begin), from(end)};
}

template <class Visit>
void ForEachElement(Job& job, const pb::Ranges& packed, const Visit& visit) {
  RangeSet tasks;
  RangeSet::Unpack(packed, kTasksPerBatchMax, &tasks);
  for (const auto& [begin, end] : tasks.ranges())
    std::ranges::for_each(ElementsOf(job, begin, end), visit);
}

void SetEnd(Element& element, pb::Status status, int code = 1, pb::Note note = pb::NO_NOTE) {
  constexpr int kSignalForMemory = 125;
  const auto set = [&element](JobState state, int exit_code, int signal) {
    element.state = state;
    element.exit_code = exit_code;
    element.signal = signal;
  };
  if (status == pb::OK) return set(JobState::kCompleted, 0, 0);
  if (note == pb::OVER_MEMORY) return set(JobState::kOutOfMemory, 0, kSignalForMemory);
  switch (status) {
    case pb::FAILED:
      return set(JobState::kFailed, code, 0);
    case pb::SIGNALLED:
      return set(JobState::kFailed, 0, code);
    case pb::TIMED_OUT:
      return set(JobState::kTimeout, 0, SIGTERM);
    case pb::CANCELLED:
      return set(JobState::kCancelled, 0, element.host.empty() ? 0 : SIGTERM);
    case pb::LOST:
      return set(JobState::kNodeFail, 1, 0);
    default:
      return set(JobState::kFailed, 1, 0);
  }
}

// The results may be deleted, or private to another owner (R296). Neither is an error.
absl::Status ReadRuns(client::Cluster& cluster, const RangeSet& tasks, Job& job) {
  if (tasks.empty()) return absl::OkStatus();
  client::ResultReader reader(cluster, job.record.batch());
  reader.OnlyTasks(tasks);
  while (true) {
    const absl::StatusOr<std::optional<client::Result>> next = reader.Next(Duration{0});
    if (absl::IsNotFound(next.status()) || absl::IsPermissionDenied(next.status()))
      return absl::OkStatus();
    if (!next.ok()) return next.status();
    const std::optional<client::Result>& result = *next;
    if (!result.has_value()) return absl::OkStatus();
    if (result->part) continue;
    for (Element& element : ElementsOf(job, result->task, result->task + 1)) {
      element.host = result->host;
      element.start = result->start;
      element.elapsed = result->run;
      element.peak_bytes = result->peak_bytes;
      SetEnd(element, result->status, result->code, result->note);
    }
  }
}

// Returns an error if neither the record nor the results show whether the last element succeeded.
absl::Status CheckEndsAreKnown(client::Cluster& cluster, const Job& job) {
  RangeSet ok;
  for (const pb::TaskEnds& ends : job.record.ends()) {
    if (ends.status() == pb::OK) RangeSet::Unpack(ends.tasks(), kTasksPerBatchMax, &ok);
  }
  if (ok.range_count() < kOkRangesMax || job.elements.back().task < ok.ranges().rbegin()->second)
    return absl::OkStatus();
  absl::Status read = client::ReadEnds(cluster, job.record.batch()).status();
  if (!absl::IsNotFound(read)) return read;
  return absl::DataLossError(
      absl::StrCat("the states of the later elements of job ", job.id,
                   " were deleted with its results; select other jobs with -j or --name"));
}

// The record has the exit codes of only the first failures.
void WarnOfDeletedCodes(client::Cluster& cluster, const Job& job) {
  if (std::ranges::all_of(job.elements, &Element::HasEnded) ||
      !absl::IsNotFound(client::ReadEnds(cluster, job.record.batch()).status()))
    return;
  cli::Say(absl::StrCat("the exit codes of the later failures of job ", job.id,
                        " were deleted with its results, and appear as 1"));
}

absl::Status FillEnded(client::Cluster& cluster, const Selection& selection, Job& job) {
  if (absl::Status known = CheckEndsAreKnown(cluster, job); !known.ok()) return known;
  const pb::JobRecord& record = job.record;
  for (Element& element : job.elements) {
    element.host = record.host();
    element.elapsed = FromUs(record.run_us());
    element.peak_bytes = record.peak_kib() << 10;
    if (record.run_us() > 0) element.start = FromUs(record.ended_unix_us()) - element.elapsed;
  }
  for (const pb::TaskEnds& ends : record.ends()) {
    ForEachElement(job, ends.tasks(), [&ends](Element& element) {
      SetEnd(element, ends.status(), ends.code(), ends.note());
    });
  }
  const pb::Status failure = record.phase() == pb::BATCH_CANCELLED ? pb::CANCELLED : pb::FAILED;
  if (job.IsArray() && record.phase() != pb::DONE && failure == pb::FAILED)
    WarnOfDeletedCodes(cluster, job);
  RangeSet wanted;
  for (Element& element : job.elements) {
    if (selection.wants_runs || !element.HasEnded()) wanted.Add(element.task);
    if (!element.HasEnded()) SetEnd(element, record.phase() == pb::DONE ? pb::OK : failure);
  }
  return job.IsArray() && record.started() ? ReadRuns(cluster, wanted, job) : absl::OkStatus();
}

void ApplyNews(const JobNews& news, Job& job) {
  ForEachElement(job, news.activity.running(),
                 [](Element& element) { element.state = JobState::kRunning; });
  for (const pb::ActiveTask* task : news.tasks) {
    for (Element& element : ElementsOf(job, task->task(), task->task() + 1)) {
      element.host = task->host();
      element.attempt = task->attempt();
      element.elapsed = FromUs(task->age_us());
      element.start = Now().time_since_epoch() + UnixOffset() - element.elapsed;
    }
  }
  const JobState ending = job.record.started() ? JobState::kCompleting : JobState::kCancelled;
  const auto end = [ending](Element& element) { element.state = ending; };
  ForEachElement(job, news.activity.ending(), end);
  if (job.record.phase() == pb::DRAINING) std::ranges::for_each(job.elements, end);
}

}  // namespace

absl::Status FillElements(client::Cluster& cluster, const Selection& selection, const JobNews& news,
                          Job& job) {
  if (IsEnd(job.record.phase())) return FillEnded(cluster, selection, job);
  ApplyNews(news, job);
  if (!job.IsArray() || !job.record.started()) return absl::OkStatus();
  const absl::StatusOr<client::TaskEnds> ends = client::ReadEnds(cluster, job.record.batch());
  if (!ends.ok()) return absl::IsNotFound(ends.status()) ? absl::OkStatus() : ends.status();
  RangeSet wanted;
  for (Element& element : job.elements) {
    const bool has_failed = ends->failed.Contains(element.task);
    if (!has_failed && !ends->ok.Contains(element.task)) continue;
    SetEnd(element, has_failed ? pb::FAILED : pb::OK);
    if (has_failed || selection.wants_runs) wanted.Add(element.task);
  }
  return selection.ended_within == Duration{0} ? absl::OkStatus() : ReadRuns(cluster, wanted, job);
}

}  // namespace fanmill::slurm
