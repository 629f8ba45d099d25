#include "cli/batch/status_attempts.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "lib/client/activity_reader.h"
#include "lib/client/details_reader.h"
#include "lib/client/result_reader.h"
#include "lib/client/store.h"
#include "lib/core/count_text.h"
#include "lib/core/duration_text.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/core/size_text.h"
#include "lib/core/task_numbers.h"
#include "lib/os/clock.h"

namespace fanmill::cli {
namespace {

constexpr size_t kAttemptLinesMax = 5;
// The sink names the attempt of a success only behind its output.
constexpr uint64_t kRetriedOutputBytesMax = 8 << 20;

void TakeAttempt(TaskAttempt& task, uint32_t attempt, const std::string& host) {
  if (attempt < task.attempt) return;
  task.attempt = attempt;
  task.host = host;
}

// Returns the positions of the tasks that have an attempt without a result.
absl::StatusOr<RangeSet> AddSnapshots(client::Cluster& cluster, uint32_t batch,
                                      BatchAttempts& attempts) {
  client::Store store(cluster, batch);
  if (absl::Status connected = store.Connect(); !connected.ok()) return connected;
  const auto snapshots = store.Snapshots(nullptr, /*fetches=*/false);
  if (!snapshots.ok()) return snapshots.status();
  RangeSet interrupted;
  for (const pb::Snapshot& snapshot : *snapshots) {
    if (snapshot.kind() == pb::Snapshot::OUTPUT) {
      interrupted.Add(snapshot.task());
      continue;
    }
    TaskAttempt& task = attempts.tasks[snapshot.number()];
    TakeAttempt(task, snapshot.attempt(), snapshot.host());
    if (snapshot.kind() == pb::Snapshot::TROUBLE) {
      task.trouble = snapshot.trouble();
    } else {
      const Duration taken = Micros(static_cast<int64_t>(snapshot.taken_unix_us()));
      task.checkpoint_age = std::max(Duration{0}, Now().time_since_epoch() + UnixOffset() - taken);
      task.checkpoint_bytes = snapshot.bytes();
    }
  }
  return interrupted;
}

// Adds a few of the tasks that have succeeded in a further attempt.
void AddSuccesses(client::Cluster& cluster, const pb::BatchProgress& batch,
                  const TaskNumbers& numbers, RangeSet candidates, BatchAttempts& attempts) {
  const auto details = client::ReadDetails(cluster, batch.batch(), pb::DetailsRequest::LIVE);
  if (!details.ok() || details->ok_after_retry() == 0) return;
  attempts.ok_after_retry = details->ok_after_retry();
  for (const pb::Attempt& attempt : details->attempts()) {
    if (attempt.fate() == pb::Attempt::REPEATED) candidates.Add(attempt.task());
  }
  if (batch.tasks() <= kAttemptLinesMax) candidates.Add(0, kAttemptLinesMax);
  if (candidates.empty()) return;
  absl::StatusOr<client::TaskEnds> ends = client::ReadEnds(cluster, batch.batch(), &candidates);
  RangeSet chosen;
  while (ends.ok() && !ends->ok.empty() && chosen.size() < kAttemptLinesMax)
    chosen.Add(ends->ok.TakeRun(1).first);
  if (chosen.empty()) return;
  client::ResultReader reader(cluster, batch.batch());
  reader.OnlyTasks(chosen);
  for (uint64_t bytes = 0; !chosen.empty() && bytes < kRetriedOutputBytesMax;) {
    const std::optional<client::Result> result = reader.Next(Duration{0}).value_or(std::nullopt);
    if (!result.has_value()) return;
    bytes += result->text.size();
    if (!result->part) chosen.Remove(result->task);
    if (result->part || result->attempt <= 1) continue;
    TaskAttempt& task = attempts.tasks[numbers.NumberOf(result->task)] = {};
    TakeAttempt(task, result->attempt, result->host);
    task.state = "ok";
  }
}

void AddRunning(client::Cluster& cluster, uint32_t batch, BatchAttempts& attempts) {
  pb::ActivityRequest request;
  request.set_batch(batch);
  request.set_describe(true);
  const pb::ActivityReply reply =
      client::ReadActivity(cluster, std::move(request)).value_or(pb::ActivityReply());
  for (const pb::ActiveTask& active : reply.tasks()) {
    if (active.attempt() <= 1 && !attempts.tasks.contains(active.number())) continue;
    TaskAttempt& task = attempts.tasks[active.number()];
    task.attempt = active.attempt();
    task.host = active.host();
    task.state = "running";
  }
}

std::string AttemptLine(uint32_t batch, uint64_t number, const TaskAttempt& task) {
  std::string line = absl::StrCat("task ", batch, ".", number, ": attempt ", task.attempt, " on ",
                                  Printable(task.host, kNameBytesMax));
  if (task.state == std::string_view("running")) line += " is running";
  if (task.state == std::string_view("ok")) line += " has succeeded";
  if (task.checkpoint_age.has_value()) {
    absl::StrAppend(&line, "; its checkpoint has ", SizeText(task.checkpoint_bytes), " and is ",
                    ClockText(*task.checkpoint_age), " old");
  }
  if (task.trouble.empty()) return line;
  return line + "; " + Printable(task.trouble, kStallBytesMax);
}

}  // namespace

BatchAttempts ReadAttempts(client::Cluster& cluster, const client::BatchStatus& status,
                           const pb::Spec& spec, const Outlooks& outlooks) {
  const pb::BatchProgress& batch = status.progress;
  BatchAttempts attempts;
  if (!spec.files().has_checkpoints() && batch.retried() == 0) return attempts;
  if (!outlooks.silent.contains(pb::SINK) && !batch.results_dropped()) {
    const absl::StatusOr<RangeSet> interrupted = AddSnapshots(cluster, batch.batch(), attempts);
    const bool knows_numbers = batch.retry_of() == 0 || spec.has_numbers();
    if (interrupted.ok() && batch.retried() > 0 && batch.ok() > 0 && knows_numbers)
      AddSuccesses(cluster, batch, TaskNumbers(spec.numbers()), *interrupted, attempts);
  }
  if (status.phase == pb::RUNNING && !outlooks.silent.contains(pb::VENTILATOR))
    AddRunning(cluster, batch.batch(), attempts);
  return attempts;
}

std::vector<std::string> AttemptLines(uint32_t batch, const BatchAttempts& attempts) {
  std::vector<std::pair<uint64_t, TaskAttempt>> tasks(attempts.tasks.begin(), attempts.tasks.end());
  const auto is_ok = [](const auto& each) { return each.second.state == std::string_view("ok"); };
  std::ranges::stable_sort(tasks, {}, [&](const auto& each) {
    return std::pair(each.second.trouble.empty(), is_ok(each));
  });
  const uint64_t open = tasks.size() - std::ranges::count_if(tasks, is_ok);
  const uint64_t all = std::max<uint64_t>(tasks.size(), open + attempts.ok_after_retry);
  tasks.resize(std::min(tasks.size(), kAttemptLinesMax));
  std::vector<std::string> lines;
  lines.reserve(tasks.size() + 1);
  for (const auto& [number, task] : tasks) lines.push_back(AttemptLine(batch, number, task));
  if (all > tasks.size()) {
    lines.push_back(absl::StrCat("in all, ", CountText(all, "task"), all == 1 ? " has " : " have ",
                                 "a checkpoint or a further attempt"));
  }
  if (attempts.keeping_hosts.empty()) return lines;
  lines.push_back(
      absl::StrCat("files that did not return are kept on ",
                   Printable(absl::StrJoin(attempts.keeping_hosts, ", "), kStallBytesMax),
                   "; to get them: fanmill fetch --kept ", batch));
  return lines;
}

}  // namespace fanmill::cli
