// fanmill ps: lists the running tasks, and the state of named tasks that do not run.
#include <unistd.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "batch/options/batch_names.h"
#include "cli/batch/chosen_tasks.h"
#include "cli/batch/ps_table.h"
#include "lib/client/activity_reader.h"
#include "lib/client/result_reader.h"
#include "lib/core/count_text.h"
#include "lib/core/names.h"
#include "lib/terminal/command.h"
#include "lib/terminal/stdout.h"

namespace fanmill::cli {
namespace {

// Users type `ps` when a batch seems stuck, so a silent server must show quickly.
constexpr Duration kPsPatience = Millis(1200);
constexpr uint64_t kIdleTasksMax = 4096;
// The sink sends the cause of a failure only with the output. Beyond this, a task is just "failed".
constexpr uint64_t kFailedOutputBytesMax = 8 << 20;

struct PsOptions {
  std::string batch;  // empty: all
  bool json = false;
  bool wide = false;
};

// R146
absl::Status ListRunning(client::Cluster& cluster, uint32_t batch, const RangeSet* only,
                         TaskList& list) {
  pb::ActivityRequest request;
  request.set_batch(batch);
  request.set_describe(true);
  if (only != nullptr) *request.mutable_tasks() = only->Pack();
  cluster.SetPatience(kPsPatience);
  absl::StatusOr<pb::ActivityReply> reply = client::ReadActivity(cluster, std::move(request));
  if (!reply.ok()) return reply.status();
  list.running.Swap(reply->mutable_tasks());
  list.omitted = reply->tasks_omitted();
  return absl::OkStatus();
}

absl::StatusOr<client::TaskEnds> EndsOfChosen(client::Cluster& cluster, const ChosenTasks& chosen,
                                              const RangeSet& positions) {
  absl::StatusOr<client::TaskEnds> ends = client::ReadEnds(cluster, chosen.batch(), &positions);
  if (!absl::IsNotFound(ends.status())) return ends;
  // The sink does not know a batch before its start.
  const pb::BatchProgress& batch = chosen.status.progress;
  if (batch.ok() + batch.failed() == 0 && !batch.only_phase()) return client::TaskEnds();
  return absl::DataLossError(ends.status().message());
}

void AddFailures(client::Cluster& cluster, const RangeSet& failed, TaskList& list) {
  client::ResultReader reader(cluster, list.batch);
  reader.OnlyTasks(failed);
  uint64_t bytes = 0;
  for (uint64_t left = failed.size(); left > 0 && bytes < kFailedOutputBytesMax;) {
    const auto next = reader.Next(Duration{0});
    if (!next.ok() || !next->has_value()) return;
    const client::Result& result = **next;
    bytes += result.text.size() + result.out.size() + result.err.size();
    if (result.part) continue;
    --left;
    const auto task = list.idle.find(result.task);
    if (task != list.idle.end()) task->second.failure = {result.status, result.code, result.items};
  }
}

// Adds the chosen tasks that `list` does not show as running.
absl::Status ListIdle(client::Cluster& cluster, const ChosenTasks& chosen, TaskList& list) {
  RangeSet rest = chosen.positions;
  for (const pb::ActiveTask& task : list.running) rest.Remove(task.task());
  // If running tasks were omitted, each of the others may be one of them.
  const uint64_t room = list.omitted > 0 ? 0 : kIdleTasksMax;
  RangeSet idle;
  while (!rest.empty() && idle.size() < room) {
    const auto [begin, end] = rest.TakeRun(room - idle.size());
    idle.Add(begin, end);
  }
  list.omitted = rest.size();
  if (idle.empty()) return absl::OkStatus();
  cluster.SetPatience(kPsPatience);
  const absl::StatusOr<client::TaskEnds> ends = EndsOfChosen(cluster, chosen, idle);
  if (!ends.ok()) return ends.status();
  list.batch = chosen.batch();
  for (const auto& [begin, end] : idle.ranges()) {
    for (uint64_t task = begin; task < end; ++task) {
      IdleTask& row = list.idle[task];
      row.number = chosen.numbers.NumberOf(task);
      if (chosen.status.phase == pb::DRAINING) row.state = IdleTask::kStopping;
      if (chosen.status.phase == pb::BATCH_CANCELLED) row.state = IdleTask::kCancelled;
      if (ends->ok.Contains(task)) row.state = IdleTask::kOk;
      if (ends->failed.Contains(task)) row.state = IdleTask::kFailed;
    }
  }
  AddFailures(cluster, ends->failed, list);
  return absl::OkStatus();
}

absl::Status ListChosen(client::Cluster& cluster, const NamedBatch& named, TaskList& list) {
  const absl::StatusOr<ChosenTasks> chosen = ChooseTasks(cluster, named);
  if (!chosen.ok()) return chosen.status();
  // In this order, the sink knows the end of a task that the ventilator no longer lists.
  if (!chosen->status.ended()) {
    absl::Status listed = ListRunning(cluster, named.batch, &chosen->positions, list);
    if (!listed.ok()) return listed;
  }
  return ListIdle(cluster, *chosen, list);
}

absl::Status ListBatch(client::Cluster& cluster, uint32_t batch, TaskList& list) {
  const absl::StatusOr<client::BatchStatus> status = cluster.StatusOf(batch);
  if (!status.ok()) return status.status();
  if (status->ended()) {
    Say(absl::StrCat("batch ", batch, " has ended (", std::string(PhaseName(status->phase)), ")"));
    return absl::OkStatus();
  }
  absl::Status listed = ListRunning(cluster, batch, nullptr, list);
  if (listed.ok() && list.running.empty()) SayWaiting(batch, status->progress.waiting());
  return listed;
}

absl::Status ListTasks(client::Cluster& cluster, const std::string& word, TaskList& list) {
  cluster.SetPatience(kPsPatience);
  if (word.empty()) return ListRunning(cluster, 0, nullptr, list);
  const absl::StatusOr<NamedBatch> named = FindBatch(cluster, word);
  if (!named.ok()) return named.status();
  return named->numbers.has_value() ? ListChosen(cluster, *named, list)
                                    : ListBatch(cluster, named->batch, list);
}

int Ps(const ClusterOptions& options, const PsOptions& wanted) {
  auto cluster = Connect(options);
  if (!cluster.ok()) return Complain(cluster.status());
  TaskList list;
  if (absl::Status listed = ListTasks(**cluster, wanted.batch, list); !listed.ok()) {
    return Complain(listed);
  }
  const bool is_wide = wanted.wide || isatty(STDOUT_FILENO) != 0;
  const int code = PrintOut(wanted.json ? TaskJsonLines(list) : TaskTable(list, is_wide));
  if (code == kExitOk && list.omitted > 0) {
    Say(absl::StrCat("the list omits ", CountText(list.omitted, "task"),
                     "; to see others, name fewer: fanmill ps BATCH.TASKS"));
  }
  return code;
}

}  // namespace

void AddPs(CommandSpec& app, CommandLine& line) {
  auto options = std::make_shared<PsOptions>();
  CommandSpec* ps = app.AddSubcommand(
      "ps",
      "List the running tasks.\n\n"
      "The task that has run longest comes first. The list is as old as the last reports of the "
      "workers, so it lacks tasks that have just started. For a named task that does not run, it "
      "shows \"waiting\" or how the task ended.");
  AddBatchName(*ps, options->batch, {.tasks = true});
  ps->option_group = kOutputOptions;
  ps->AddFlag("--json", options->json, "print a JSON object for each task");
  ps->AddFlag("--wide", options->wide,
              "print the GPUs and other items of each task, as on a terminal");
  ps->footer =
      "  fanmill ps\n"
      "  fanmill ps last\n"
      "  fanmill ps 12.5-9,17 --json | jq .state";
  ps->run = [&line, options] { return Ps(line.cluster, *options); };
}

}  // namespace fanmill::cli
