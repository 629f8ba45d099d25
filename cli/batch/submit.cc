// fanmill submit: streams tasks to a cluster, and with --wait their outputs back.
#include "cli/batch/submit.h"

#include <csignal>
#include <functional>
#include <optional>

#include "absl/strings/str_cat.h"
#include "cli/base/batch_options.h"
#include "cli/base/command.h"
#include "cli/base/foreign_options.h"
#include "cli/base/stdout.h"
#include "cli/fleet/slurm/fleet_slurm.h"
#include "cli/input/dry_run.h"
#include "cli/input/task_source.h"
#include "cli/input/task_values.h"
#include "cli/output/following.h"
#include "cli/output/output.h"
#include "cli/output/worker_hosts.h"
#include "lib/client/await.h"
#include "lib/client/batch_writer.h"
#include "lib/client/connection.h"
#include "lib/client/value_reader.h"
#include "lib/core/handlers.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"

namespace fanmill::cli {
namespace {

constexpr char kAboutSubmit[] =
    "Send a batch of tasks to a cluster.\n\n"
    "The command prints the number of the batch, and the batch runs in the background. With "
    "--wait, it prints the outputs of the tasks instead.\n\n"
    "The values are the lines of stdin, or the words after :::. Each value takes the place of {} "
    "in COMMAND, or is added at its end. Several ::: give every combination, and :::+ pairs its "
    "values with those of the list before. Options for Fanmill come before COMMAND.";

constexpr char kSubmitExamples[] =
    "  seq 100 | fanmill submit --wait echo task {}\n"
    "  fanmill submit --array 1-1000 --retries 2 --timeout 10m ./simulate {}\n"
    "  fanmill submit --csv --header -a runs.csv --expect {cost} ./job {name}\n"
    "  fanmill submit --wait --shell 'sort {} | uniq -c' ::: /etc/*.conf\n"
    "  batch=$(fanmill submit --hold -a jobs.txt ./job {})\n"
    "  fanmill start $batch; fanmill wait $batch; fanmill report $batch";

struct SubmitOptions {
  BatchOptions batch;
  OutputOptions output;
  bool wait = false;
};

int Detached(uint32_t batch, int signal) {
  Say(absl::StrCat("stopped waiting; batch ", batch, " continues. To wait again: fanmill wait ",
                   batch, "; to print its outputs: fanmill results ", batch,
                   "; to stop it: fanmill cancel ", batch));
  return kExitSignalBase + signal;
}

int ConcludeWait(uint32_t batch, Following& follow) {
  const absl::StatusOr<Followed>& followed = follow.Result();
  if (!followed.ok()) {
    const int code = Complain(followed.status());
    if (absl::IsUnavailable(followed.status())) {
      Say(absl::StrCat("batch ", batch, " may still be running; see: fanmill status ", batch));
    }
    return code;
  }
  if (followed->ended) {
    follow.cluster().SetPatience(client::kLeavingPatience);  // the results are complete without it
    const absl::StatusOr<client::BatchStatus> status = follow.cluster().StatusOf(batch);
    if (status.ok()) SaySetAside(status->progress);
    return Conclude(batch, *followed);
  }
  return Detached(batch, followed->reader_gone ? SIGPIPE : SignalSeen());
}

// Whether the ventilator takes no more tasks because somebody has cancelled the batch.
bool CancelledMeanwhile(client::Cluster& cluster, uint32_t batch, const absl::Status& why) {
  if (!absl::IsFailedPrecondition(why)) return false;
  const absl::StatusOr<client::BatchStatus> status = cluster.StatusOf(batch);
  return status.ok() && status->is_cancelled();
}

absl::Status CancelNew(client::Cluster& cluster, uint32_t batch) {
  if (absl::Status known = client::AwaitKnown(cluster, batch); !known.ok()) return known;
  return cluster.Cancel(batch).status();
}

// A batch of which not all tasks could be sent must not look whole: it is cancelled. `sender` has
// heard whether the cluster was shut down.
int Abandon(const ClusterOptions& options, client::Cluster& sender, uint32_t batch,
            const absl::Status& why) {
  absl::StatusOr<std::unique_ptr<client::Cluster>> cluster = Connect(options, OnSignal::kGoOn);
  if (cluster.ok() && sender.ShutdownHeard()) (*cluster)->SetPatience(client::kLeavingPatience);
  if (cluster.ok() && CancelledMeanwhile(**cluster, batch, why)) {
    Say(absl::StrCat("batch ", batch, " was cancelled while its tasks were being sent"));
    return kExitCancelled;
  }
  const int code = Complain(why);
  if (cluster.ok() && CancelNew(**cluster, batch).ok()) {
    Say(absl::StrCat("batch ", batch, " was cancelled because not all of its tasks were sent"));
  } else {
    Say(absl::StrCat("batch ", batch,
                     " is incomplete and will not finish; cancel it with: fanmill cancel ", batch));
  }
  return code;
}

// Not all tasks could be sent; it may be that the batch ended meanwhile, by somebody's cancel.
int ConcludeUnsent(const ClusterOptions& options, client::Cluster& sender, uint32_t batch,
                   const absl::Status& why, std::optional<Following>& follow) {
  if (!follow.has_value() || !follow->over()) return Abandon(options, sender, batch, why);
  const absl::StatusOr<Followed>& followed = follow->Result();
  if (!followed.ok()) return Abandon(options, sender, batch, followed.status());
  if (followed->ended) return Conclude(batch, *followed);
  return Abandon(options, sender, batch, followed->reader_gone ? NobodyReads() : why);
}

// Tasks wait here because the batch does not run: whoever is to start it needs its id now, and not
// when all of them are sent. Or for a reason of the ventilator's own.
void SayWhyFull(client::Cluster& cluster, uint32_t batch, const std::string& why) {
  if (!why.empty()) {
    return Say(absl::StrCat("batch ", batch, ": cannot send more tasks yet: ", why));
  }
  const absl::StatusOr<client::BatchStatus> status = cluster.StatusOf(batch);
  if (!status.ok() || status->phase != pb::FORMING) return;
  Say(absl::StrCat("batch ", batch,
                   " has not started yet, and the cluster has no space for more of ",
                   "its tasks until then: ", status->progress.waiting()));
}

void SayIntakeOutage(uint32_t batch, bool silent) {
  Say(absl::StrCat("batch ", batch, ": the ventilator ",
                   silent ? "does not answer; the remaining tasks are sent when it answers again "
                            "(Ctrl-C cancels the batch). To find the cause: fanmill doctor"
                          : "answers again"));
}

// The name of a worker's tool may be misspelt.
void SayIfNotOffered(client::Cluster& cluster, uint32_t batch) {
  if (!client::AwaitKnown(cluster, batch).ok()) return;
  const absl::StatusOr<client::BatchStatus> status = cluster.StatusOf(batch);
  if (!status.ok() || !client::LacksWorkers(client::WaitKindOf(status->progress))) return;
  Say(absl::StrCat("batch ", batch, ": ", status->progress.waiting()));
}

// The batch goes on where its id found no taker, so that it is said elsewhere.
int PrintId(uint32_t batch) {
  const int code = PrintOut(absl::StrCat(batch, "\n"));
  if (code != kExitOk) Say(absl::StrCat("batch ", batch, " continues: fanmill status ", batch));
  return code;
}

int Submit(const ClusterOptions& options, const SubmitOptions& submit) {
  if (!submit.wait && submit.output.any()) {
    return Complain(
        absl::InvalidArgumentError("-k, --tag, --output, --results and --joblog need --wait; to "
                                   "print the outputs later, use fanmill results"));
  }
  absl::StatusOr<pb::Spec> spec = submit.batch.ToSpec();
  if (!spec.ok()) return Complain(spec.status());
  if (HasCommand(spec->handler()) && spec->cwd().empty()) {  // or each worker would take its own
    return Complain(
        absl::InvalidArgumentError("the current directory no longer exists, and the tasks would "
                                   "run there: choose another one with --cwd"));
  }
  absl::StatusOr<TaskSource> source = TaskSource::Open(submit.batch, *spec);
  if (!source.ok()) return Complain(source.status());
  if (submit.batch.dry_run) return DryRun(*source, *spec);
  TaskValues values;
  WorkerHosts hosts;
  TaskWords words = WordsOf(RecipeOf(*spec), &values);
  words.host = [&hosts](const client::Result& result) { return hosts.Of(result); };
  auto output =
      submit.wait ? Output::Open(submit.output, std::move(words)) : std::make_unique<Output>();
  if (!output.ok()) return Complain(output.status());
  WatchSignals();
  std::optional<Following> follow;
  const auto over = [&follow] { return follow.has_value() && follow->over(); };
  auto cluster = Connect(options, OnSignal::kStopWaiting, over);
  if (!cluster.ok()) return Complain(cluster.status());
  if (absl::Status listens = (*cluster)->Listen(); !listens.ok()) return Complain(listens);
  auto writer = client::BatchWriter::Open(**cluster, *spec);
  if (!writer.ok()) return Complain(writer.status());
  const uint32_t batch = (*writer)->batch();
  (*writer)->OnFull([&](const std::string& why) { SayWhyFull(**cluster, batch, why); });
  (*writer)->OnOutage([batch](bool silent) { SayIntakeOutage(batch, silent); });
  if (submit.wait) {
    auto second = Connect(options);
    if (!second.ok()) return Abandon(options, **cluster, batch, second.status());
    hosts.Use(**second, batch);
    const auto stop = [slurm = std::make_shared<SlurmNotices>(options.controller)] {
      slurm->Update();
      return SignalSeen() != 0;
    };
    follow.emplace(*std::move(second), batch, **output,
                   Watch{.stop = stop,
                         .reword = std::bind_front(WaitingInFleet, options.controller),
                         .is_new = true});
  }
  absl::Status sent = source->AddTo(
      **writer, [&over] { return SignalSeen() != 0 || over(); },
      submit.wait ? Remembering(*source, values) : nullptr);
  if (sent.ok() && (*writer)->added() == 0) Say("there are no tasks: " + source->if_empty());
  if (sent.ok()) sent = (*writer)->Seal();
  if (!sent.ok()) return ConcludeUnsent(options, **cluster, batch, sent, follow);
  if (submit.wait) return ConcludeWait(batch, *follow);
  if (IsWorkersTool(spec->handler())) SayIfNotOffered(**cluster, batch);
  return PrintId(batch);
}

}  // namespace

int SubmitAndWait(const ClusterOptions& cluster, const BatchOptions& batch,
                  const OutputOptions& output) {
  return Submit(cluster, {batch, output, true});
}

void AddSubmit(CommandSpec& app, CommandLine& line) {
  auto options = std::make_shared<SubmitOptions>();
  CommandSpec* submit = app.AddSubcommand("submit", kAboutSubmit);
  submit->footer = absl::StrCat(kPlaceholders, "\n", kSubmitExamples);
  submit
      ->AddFlag(
          "--wait", options->wait,
          "wait for the batch and print the outputs; the options below need this one. Ctrl-C stops "
          "only the waiting")
      ->Group(kOutputOptions);
  options->batch.AddTo(*submit);
  options->output.AddTo(*submit);
  AddForeignNames(*submit);
  submit->run = [&line, options, submit] {
    options->batch.command = line.command;
    const absl::Status meant = RefuseOtherMeaning(*submit, line, options->batch);
    if (!meant.ok()) return Complain(meant);
    return Submit(line.cluster, *options);
  };
}

}  // namespace fanmill::cli
