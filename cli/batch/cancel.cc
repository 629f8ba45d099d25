// fanmill cancel: stops batches or tasks, and waits for the receipts of the workers.
#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "batch/options/batch_names.h"
#include "batch/output/family_words.h"
#include "batch/output/task_words.h"
#include "batch/submit/steering.h"
#include "cli/batch/chosen_tasks.h"
#include "lib/client/await.h"
#include "lib/client/connection.h"
#include "lib/client/store.h"
#include "lib/client/value_reader.h"
#include "lib/core/count_text.h"
#include "lib/core/limits.h"
#include "lib/core/names.h"
#include "lib/core/printable.h"
#include "lib/terminal/command.h"
#include "lib/terminal/receipts.h"

namespace fanmill::cli {
namespace {

constexpr size_t kCancelledNamedMax = 20;  // More batches get one line together.
constexpr size_t kCancelledValuesMax = 5;

struct CancelOptions {
  std::vector<std::string> batches;
  bool others = false;
};

// Names the outputs and the files that the sink has of the stopped tasks, if there are any, and the
// first checkpoint that a worker could not save. R292
void NoteSaved(client::Cluster& cluster, uint32_t batch, const RangeSet* positions) {
  const client::BriefPatience patience(cluster);
  client::Store store(cluster, batch);
  if (!store.Connect().ok()) return;
  const auto snapshots = store.Snapshots(positions, /*fetches=*/false);
  if (!snapshots.ok()) return;
  RangeSet with_output;
  bool has_files = false;
  bool has_checkpoint = false;
  bool has_trouble = false;
  for (const pb::Snapshot& snapshot : *snapshots) {
    if (snapshot.out().parts_size() + snapshot.err().parts_size() > 0 && snapshot.is_stopped())
      with_output.Add(snapshot.number());
    if (snapshot.kind() == pb::Snapshot::TROUBLE && !std::exchange(has_trouble, true)) {
      Say(absl::StrCat("task ", batch, ".", snapshot.number(), ": ",
                       Printable(snapshot.trouble(), kStallBytesMax)));
    }
    has_files = has_files || snapshot.bytes() > 0;
    has_checkpoint = has_checkpoint || snapshot.kind() == pb::Snapshot::CHECKPOINT;
  }
  std::vector<std::string> saved;
  if (!with_output.empty()) {
    saved.push_back(absl::StrCat("the output of ", TasksText(batch, with_output), " (fanmill logs ",
                                 batch, ".", with_output.ranges().begin()->first, ")"));
  }
  if (has_files || has_checkpoint) {
    saved.push_back(absl::StrCat(has_checkpoint ? "the checkpoint files" : "the files",
                                 " (fanmill fetch ", batch, ")"));
  }
  if (saved.empty()) return;
  const char* const retry = positions == nullptr ? "retry --cancelled " : "retry ";
  Say(absl::StrCat("the sink has saved ", absl::StrJoin(saved, " and "),
                   has_checkpoint ? absl::StrCat("; to resume: fanmill ", retry, batch) : ""));
}

// `is_quiet`: it prints nothing for a batch that all workers have stopped.
int AwaitCancel(client::Cluster& cluster, uint32_t batch, bool is_quiet) {
  const absl::StatusOr<pb::CommandReply> reply =
      client::CancelAndAwait(cluster, batch, std::bind_front(SayWaiting, batch));
  if (!reply.ok()) return Complain(reply.status());
  const std::string name = absl::StrCat("batch ", batch);
  if (!reply->done()) {
    Say(absl::StrCat(
        name, " is cancelled, but did not end in time; to check it again: fanmill status ", batch));
    SayWaiting(batch, client::FirstWaiting(*reply));
  } else if (!reply->members().empty()) {
    Say(name + " is cancelled, but some workers did not confirm that it has stopped");
  } else if (!is_quiet) {
    Say(name + " is cancelled: all its processes have stopped");
  }
  const int code = Receipts().ShowMissing(reply->members(), name);
  if (reply->done() && !is_quiet) NoteSaved(cluster, batch, nullptr);
  return reply->done() ? code : kExitNoReceipt;
}

bool IsCancellable(const client::BatchStatus& batch) { return !batch.ended(); }

// The cancel of one batch, or of some of its tasks.
struct Cancellation {
  NamedBatch named;
  std::optional<ChosenTasks> tasks;
  std::optional<Steering> steering;  // for `tasks`
  absl::Status accepted;

  // A range skips a batch that has ended in the meantime.
  bool IsSkipped() const { return named.from_range && absl::IsFailedPrecondition(accepted); }
};

// Checks all names of tasks before anything is cancelled.
absl::StatusOr<std::vector<Cancellation>> PlanCancel(client::Cluster& cluster,
                                                     const CancelOptions& wanted) {
  const auto batches =
      FindBatches(cluster, wanted.batches,
                  {.others = wanted.others, .changes = true, .keeps_lost = true}, IsCancellable);
  if (!batches.ok()) return batches.status();
  std::vector<Cancellation> plan;
  for (const NamedBatch& named : *batches) {
    Cancellation& cancellation = plan.emplace_back();
    cancellation.named = named;
    if (!named.numbers.has_value()) continue;
    absl::StatusOr<ChosenTasks> tasks = ChooseTasks(cluster, named);
    if (!tasks.ok()) return tasks.status();
    if (tasks->status.progress.has_gang()) continue;  // It cannot lose a part, so all of it stops.
    cancellation.steering.emplace(cluster, named.batch, pb::SteerBatch::CANCEL_TASKS,
                                  tasks->positions);
    cancellation.tasks = *std::move(tasks);
  }
  return plan;
}

absl::Status RequestCancel(client::Cluster& cluster, Cancellation& cancellation) {
  if (cancellation.named.is_lost) return client::BatchIsLost(cancellation.named.batch);
  if (!cancellation.tasks.has_value()) return cluster.Cancel(cancellation.named.batch).status();
  const ChosenTasks& tasks = *cancellation.tasks;
  if (!tasks.status.ended()) return cancellation.steering->Request();
  return absl::FailedPreconditionError(absl::StrCat("batch ", tasks.batch(), " has ended (",
                                                    std::string(PhaseName(tasks.status.phase)),
                                                    "): there is nothing to cancel"));
}

// Returns " (value: '7')", because a user may mistake the number of a task for its index.
std::string CancelledValues(client::Cluster& cluster, const ChosenTasks& tasks) {
  client::ValueReader reader(cluster, tasks.batch());
  const absl::StatusOr<pb::Spec> spec = reader.ReadSpec();
  if (!spec.ok() || spec->files().has_blocks()) return "";
  const TaskWords words = WordsOf(*spec);
  std::vector<std::string> shown;
  RangeSet rest = tasks.positions;
  while (!rest.empty() && shown.size() < kCancelledValuesMax) {
    const uint64_t task = rest.TakeRun(1).first;
    reader.SkipTo(task);
    const absl::StatusOr<std::string> payload = reader.Of(task);
    if (!payload.ok()) return "";
    shown.push_back(Printable(absl::StrJoin(words.ValuesOf(*payload), " "), kTypedBytesShown));
  }
  return absl::StrCat(shown.size() == 1 ? " (value: '" : " (values: '",
                      absl::StrJoin(shown, "', '"), rest.empty() ? "')" : "', ...)");
}

std::string CancelledText(const ChosenTasks& tasks, uint64_t cancelled) {
  const uint64_t named = tasks.positions.size();
  if (cancelled == 0) return tasks.Text() + " ended before the cancel took effect";
  if (cancelled >= named) {
    return absl::StrCat(tasks.Text(), named == 1 ? " is" : " are", " cancelled");
  }
  return absl::StrCat(cancelled, " of the ", tasks.Text(), cancelled == 1 ? " is" : " are",
                      " cancelled (", named - cancelled, " had ended)");
}

int AwaitCancellation(client::Cluster& cluster, Cancellation& cancellation, bool is_quiet) {
  const NamedBatch& named = cancellation.named;
  const absl::Status& accepted = cancellation.accepted;
  if (named.is_lost) return Complain(accepted);
  if (!cancellation.tasks.has_value()) return AwaitCancel(cluster, named.batch, is_quiet);
  if (!accepted.ok()) return Complain(accepted);
  Steering& steering = *cancellation.steering;
  const ChosenTasks& tasks = *cancellation.tasks;
  const int code = steering.Await(
      [&] { return CancelledText(tasks, steering.tasks()) + CancelledValues(cluster, tasks); });
  if (code == kExitOk && steering.tasks() > 0) NoteSaved(cluster, tasks.batch(), &tasks.positions);
  return code;
}

// The exit code is the first that is not 0.
int Cancel(const ClusterOptions& options, const CancelOptions& wanted) {
  WatchSignals();
  auto cluster = Connect(options);
  if (!cluster.ok()) return Complain(cluster.status());
  absl::StatusOr<std::vector<Cancellation>> plan = PlanCancel(**cluster, wanted);
  if (!plan.ok()) return Complain(plan.status());
  // All requests go out before the first wait, and a refusal does not stop the others. The newest
  // batch comes first. Otherwise each cancel would let a later batch of the plan start.
  std::vector<Cancellation*> requests;
  for (Cancellation& cancellation : *plan) requests.push_back(&cancellation);
  std::ranges::stable_sort(requests, std::greater{}, [](auto* each) { return each->named.batch; });
  for (Cancellation* each : requests) {
    const absl::Status& accepted = each->accepted = RequestCancel(**cluster, *each);
    if (absl::IsUnavailable(accepted) || absl::IsCancelled(accepted) ||
        absl::IsUnimplemented(accepted))
      return Complain(accepted);
    if (SignalSeen() != 0) return kExitSignalBase + SignalSeen();
  }
  const bool is_quiet = plan->size() > kCancelledNamedMax;
  int code = kExitOk;
  uint64_t stopped = 0;
  for (Cancellation& cancellation : *plan) {
    if (cancellation.IsSkipped()) continue;
    const int awaited = AwaitCancellation(**cluster, cancellation, is_quiet);
    if (awaited == kExitOk && !cancellation.tasks.has_value()) ++stopped;
    if (code == kExitOk) code = awaited;
    if (SignalSeen() != 0) return kExitSignalBase + SignalSeen();
  }
  if (is_quiet && stopped > 0) {
    Say(absl::StrCat("cancelled ", CountText(stopped, "batch"), ": all processes have stopped"));
  }
  return code;
}

}  // namespace

void AddCancel(CommandSpec& app, CommandLine& line) {
  auto options = std::make_shared<CancelOptions>();
  CommandSpec* cancel = app.AddSubcommand(
      "cancel",
      "Stop batches, or some of their tasks.\n\n"
      "Running tasks are stopped, and waiting tasks do not start. Existing results stay available. "
      "A stopped task keeps its output so far, its checkpoint and the files of --return-failed. "
      "The command returns when every worker has saved these, and has confirmed that "
      "it no longer runs any of the tasks.\n\n"
      "With BATCH.TASKS, the rest of the batch continues. The cancelled tasks count as failed, so "
      "fanmill retry runs them again. For a stage of a pipeline, use fanmill pipeline submit.");
  AddBatchNames(*cancel, options->batches, {.range = true, .tasks = true})->Required();
  AddOthersFlag(*cancel, options->others);
  cancel->footer =
      "  fanmill cancel 3 4\n"
      "  fanmill cancel 12-20                   # your unfinished batches among these\n"
      "  fanmill cancel last.5-9,17             # only these tasks\n\n"
      "Exit codes: 0 cancelled, 2 wrong usage or no such batch or task, 5 it has already ended or "
      "Fanmill itself failed, 6 a worker did not confirm, 128+N ended by signal N.";
  cancel->run = [&line, options] { return Cancel(line.cluster, *options); };
}

}  // namespace fanmill::cli
