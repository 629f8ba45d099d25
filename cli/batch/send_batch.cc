#include "cli/batch/send_batch.h"

#include <csignal>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cli/base/batch_names.h"
#include "cli/base/file_options.h"
#include "cli/base/stdout.h"
#include "cli/batch/batch_progress.h"
#include "cli/batch/own_link.h"
#include "cli/batch/size_warning.h"
#include "cli/batch/temporary_batch.h"
#include "cli/doctor/ready_offers.h"
#include "cli/fleet/jobs/jobs_view.h"
#include "cli/output/following.h"
#include "cli/output/output.h"
#include "cli/output/returned_files.h"
#include "cli/output/worker_hosts.h"
#include "lib/client/await.h"
#include "lib/client/batch_end.h"
#include "lib/client/connection.h"
#include "lib/core/handlers.h"
#include "lib/core/limits.h"
#include "lib/files/paths.h"
#include "lib/os/clock.h"

namespace fanmill::cli {
namespace {

constexpr char kWhileSending[] = " while its tasks were being sent";

int Detached(uint32_t batch, int signal) {
  Advise(absl::StrCat("stopped waiting; batch ", batch, " continues. To wait again: fanmill wait ",
                      batch, "; to print its outputs: fanmill results ", batch,
                      "; to stop it: fanmill cancel ", batch));
  return kExitSignalBase + signal;
}

int ConcludeWait(uint32_t batch, Following& follow, Instant began) {
  const absl::StatusOr<Followed>& followed = follow.Result();
  if (!followed.ok()) {
    const int code = Complain(followed.status());
    if (absl::IsUnavailable(followed.status())) {
      Advise(absl::StrCat("batch ", batch, " may still be running; see: fanmill status ", batch));
    }
    return code;
  }
  if (followed->ended) {
    follow.cluster().SetPatience(client::kLeavingPatience);  // the results are complete without it
    const absl::StatusOr<client::BatchStatus> status = follow.cluster().StatusOf(batch);
    if (status.ok()) SaySetAside(status->progress);
    if (status.ok()) NoteSlowLink(follow.cluster(), batch, Now() - began);
    return Conclude(batch, *followed);
  }
  if (followed->over) {
    Say("the run has stopped before its end, because files could not be written");
    return kExitUnable;
  }
  return Detached(batch, followed->reader_gone ? SIGPIPE : SignalSeen());
}

// Prints the cause and returns the exit code if the batch is cancelled or lost. The user must not
// cancel a lost batch, because another one may get its number. R215
std::optional<int> ExplainRefusal(client::Cluster& cluster, uint32_t batch) {
  const absl::StatusOr<client::BatchStatus> status = client::StatusOfNew(cluster, batch);
  if (cluster.connection().known().IsLost(batch)) return Complain(client::BatchIsLost(batch));
  if (!status.ok() || !status->is_cancelled()) return std::nullopt;
  Say(absl::StrCat("batch ", batch, " ", client::CancelText(status->progress, kWhileSending)));
  return kExitCancelled;
}

// A batch of which not all tasks could be sent must not look whole: it is cancelled. `sender` has
// heard whether the cluster was shut down.
int Abandon(const ClusterOptions& options, client::Cluster& sender, uint32_t batch,
            const absl::Status& why) {
  absl::StatusOr<std::unique_ptr<client::Cluster>> cluster = Connect(options, OnSignal::kGoOn);
  if (cluster.ok() && sender.ShutdownHeard()) (*cluster)->SetPatience(client::kLeavingPatience);
  if (cluster.ok() && absl::IsFailedPrecondition(why)) {
    if (const std::optional<int> code = ExplainRefusal(**cluster, batch)) return *code;
  }
  const int code = Complain(why);
  if (cluster.ok() && client::CancelNew(**cluster, batch).ok()) {
    Say(absl::StrCat("batch ", batch, " was cancelled because not all of its tasks were sent"));
  } else {
    Advise(absl::StrCat("batch ", batch,
                        " is incomplete and will not finish; cancel it with: fanmill cancel ",
                        batch));
  }
  return code;
}

// Returns the exit code if not all tasks were sent. A cancel may have ended the batch meanwhile.
int ConcludeUnsent(const ClusterOptions& options, client::Cluster& sender, uint32_t batch,
                   const absl::Status& why, std::optional<Following>& follow) {
  if (!follow.has_value() || !follow->over()) return Abandon(options, sender, batch, why);
  const absl::StatusOr<Followed>& followed = follow->Result();
  if (!followed.ok()) return Abandon(options, sender, batch, followed.status());
  if (followed->ended) return Conclude(batch, *followed);
  return Abandon(options, sender, batch, followed->reader_gone ? NobodyReads() : why);
}

// Prints why the ventilator takes no more tasks yet. If the batch has not started, the user needs
// its number now to start it.
void SayWhyFull(client::Cluster& cluster, uint32_t batch, const std::string& why) {
  if (!why.empty()) return SayAbout(batch, "cannot send more tasks yet: " + why);
  const absl::StatusOr<client::BatchStatus> status = cluster.StatusOf(batch);
  if (!status.ok() || status->phase != pb::FORMING) return;
  Say(absl::StrCat("batch ", batch,
                   " has not started yet, and the cluster has no space for more of ",
                   "its tasks until then: ", status->progress.waiting()));
}

void SayIntakeOutage(uint32_t batch, bool silent) {
  if (!silent) return SayAbout(batch, "the ventilator answers again");
  SayAbout(batch,
           "the ventilator does not answer; the remaining tasks are sent when it answers again "
           "(Ctrl-C cancels the batch)",
           "to find the cause: fanmill doctor");
}

// The batch goes on where its id found no taker, so that it is said elsewhere.
int PrintId(uint32_t batch, const std::string& name) {
  const int code = PrintOut(name + "\n");
  if (code != kExitOk) Say(absl::StrCat("batch ", batch, " continues: fanmill status ", batch));
  return code;
}

// Returns the reason if the ventilator takes no more tasks because --halt has stopped the batch.
std::optional<std::string> WhyHalted(const ClusterOptions& options, const pb::Spec& spec,
                                     uint32_t batch, const absl::Status& sent) {
  if (!spec.has_halt() || !absl::IsFailedPrecondition(sent)) return std::nullopt;
  const auto cluster = Connect(options);
  if (!cluster.ok()) return std::nullopt;
  const absl::StatusOr<client::BatchStatus> status = (*cluster)->StatusOf(batch);
  if (!status.ok() || !status->progress.has_halted()) return std::nullopt;
  return client::CancelText(status->progress, kWhileSending);
}

absl::Status AddAndSeal(const NewTasks& tasks, client::BatchWriter& writer,
                        const std::function<bool()>& over, TaskValues* values) {
  const absl::Status added = tasks.add(
      writer, [&over] { return SignalSeen() != 0 || over(); }, values);
  if (writer.has_cut_costs()) {
    Say("the expected run times are cut to 71 minutes, the limit of an older cluster; update it");
  }
  return added.ok() ? writer.Seal() : added;
}

Watch WatchOfNewBatch(const ClusterOptions& options) {
  const auto notices = std::make_shared<JobNotices>(options.controller);
  const auto stop = [notices] {
    notices->Update();
    return SignalSeen() != 0;
  };
  return {.stop = stop,
          .on_wait = std::bind_front(&JobNotices::OnWait, notices),
          .reword = std::bind_front(WaitingInFleet, options.controller),
          .is_new = true};
}

}  // namespace

void WaitOptions::AddTo(CommandSpec& command) {
  command.option_group = kOutputOptions;
  Option* const stamped = AddStampedFlag(command, is_stamped);
  command.AddFlag("--wait", wait,
                  "wait for the batch and print the outputs; the options below need this one. "
                  "Ctrl-C stops only the waiting");
  stamped->Excludes(command.FindOption("--wait"));
  output.AddTo(command);
  AddProgressFlag(command, progress)->Group(kOutputOptions);
}

absl::Status WaitOptions::Check() const {
  if (wait) return absl::OkStatus();
  if (output.any()) {
    return absl::InvalidArgumentError(
        "-k, --tag, --output, --results and --joblog need --wait; to print the outputs later, use "
        "fanmill results");
  }
  if (!output.return_to.empty()) {
    return absl::InvalidArgumentError(
        "--return-to needs --wait; to write the files later, use fanmill results --return-to DIR");
  }
  if (!progress) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "--progress needs --wait; to see the progress later, use fanmill wait");
}

absl::Status CheckDirectory(const pb::Spec& spec) {
  // Without a directory, each worker would take its own.
  if (!HasCommand(spec.handler()) || !spec.cwd().empty()) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "the current directory no longer exists, and the tasks would run there: choose another one "
      "with --cwd");
}

// A tag, a resource or the name of a worker's tool may be misspelt. It is no error, because a
// suitable worker may still join.
void PrintObstacle(client::Cluster& cluster, uint32_t batch, const pb::Spec& spec) {
  if (spec.files().has_remote() && ReturnsFiles(spec)) {
    Say(
        absl::StrCat("returned files get their names, also in a remote folder, only with: fanmill "
                     "results --return-to . ",
                     batch));
  }
  const bool is_selective = spec.has_needs() || IsWorkersTool(spec.handler());
  if (!is_selective && !spec.has_order()) return;
  const absl::StatusOr<pb::CommandReply> reply = cluster.Status(batch);
  if (!reply.ok() || reply->batches().empty()) return;
  const pb::BatchProgress& progress = reply->batches(0);
  if (!progress.cancel_reason().empty()) {
    Say(absl::StrCat("batch ", batch, " ", client::CancelText(progress)));
  } else if (is_selective && client::LacksWorkers(client::WaitKindOf(progress))) {
    SayWaiting(batch, progress.waiting());
  } else if (spec.has_needs()) {
    // The controller's text does not cover a batch that first waits for something else.
    SayWaiting(batch, ReadyOffers(*reply).WhyNoneSuits(progress));
  }
}

bool LacksFiles(const pb::Spec& spec, const client::Result& result) {
  return result.note == pb::LACKS_FILES && !spec.files().scratch();
}

void SayHowToCopy(const std::string& options, bool is_in_pod) {
  if (options == "--scratch" || (is_in_pod && options == "--return ."))
    return Say("to run the tasks in a folder that is deleted afterwards, add: --scratch");
  if (!options.empty())
    Say("to run the tasks in a private folder, and copy their files, add: " + options);
}

int SendBatch(const ClusterOptions& options, pb::Spec spec, const NewTasks& tasks,
              const WaitOptions& wanted) {
  TaskValues values;
  WorkerHosts hosts;
  TaskWords words = WordsOf(spec, &values);
  words.host = [&hosts](const client::Result& result) { return hosts.Of(result); };
  auto output =
      wanted.wait ? Output::Open(wanted.output, std::move(words)) : std::make_unique<Output>();
  if (!output.ok()) return Complain(output.status());
  ReturnedFiles files;
  const absl::Status has_target =
      wanted.wait ? files.WriteTo(wanted.output.return_to, spec) : absl::OkStatus();
  if (!has_target.ok()) return Complain(has_target);
  std::string cure;
  bool is_in_pod = false;
  std::optional<std::string> unsent;  // for the first failure
  Watch watch = WatchOfNewBatch(options);
  watch.files = &files;
  watch.on_result = [&](const client::Result& result) {
    if (cure.empty() && LacksFiles(spec, result)) {
      cure = OptionsForFiles(spec, values.Of(result.task).value_or(""));
      is_in_pod = PodLacksDirectory(result);
    }
    if (!unsent.has_value() && !result.ok() && spec.files().scratch())
      unsent = OptionsForUnsentFiles(spec, values.Of(result.task).value_or(""), result.err);
  };
  WatchSignals();
  std::optional<TemporaryBatch> temporary;
  std::optional<Following> follow;
  const auto over = [&follow] { return follow.has_value() && follow->over(); };
  auto cluster = Connect(options, OnSignal::kStopWaiting, over);
  if (!cluster.ok()) return Complain(cluster.status());
  if (absl::Status listens = (*cluster)->Listen(); !listens.ok()) return Complain(listens);
  if (spec.has_halt()) {  // R156
    spec.mutable_halt()->set_awaits_seal(tasks.are_at_hand && !spec.halt().on_ok());
  }
  auto writer = client::BatchWriter::Open(**cluster, spec, AsTyped, tasks.relatives);
  if (tasks.relatives != nullptr && tasks.relatives->missed != 0) return kExitUnable;
  if (!writer.ok()) return Complain(writer.status());
  const uint32_t batch = (*writer)->batch();
  WarnOfLargestSize(**cluster, spec);
  (*writer)->OnFull([&](const std::string& why) { SayWhyFull(**cluster, batch, why); });
  (*writer)->OnOutage([batch](bool silent) { SayIntakeOutage(batch, silent); });
  std::optional<BatchProgressLine> line;
  if (wanted.wait) {
    auto second = Connect(options);
    if (!second.ok()) return Abandon(options, **cluster, batch, second.status());
    hosts.Use(**second, batch);
    if (!HasLastingCluster()) temporary.emplace(**second, batch, watch);
    follow.emplace(*std::move(second), batch, **output, std::move(watch));
    if (!tasks.are_typed) line.emplace(options, batch, wanted.progress);
  }
  const Instant began = Now();
  const absl::Status sent = AddAndSeal(tasks, **writer, over, wanted.wait ? &values : nullptr);
  const std::optional<std::string> halted = WhyHalted(options, spec, batch, sent);
  if (!sent.ok() && !halted.has_value() && !(over() && files.has_set_aside())) {
    line.reset();
    return ConcludeUnsent(options, **cluster, batch, sent, follow);
  }
  if (follow.has_value()) {
    if (tasks.are_typed) line.emplace(options, batch, wanted.progress);
    follow->Result().IgnoreError();
    line.reset();
    if (files.has_set_aside()) (*output)->Finish().IgnoreError();
    const int code = files.ExitCode(ConcludeWait(batch, *follow, began));
    SayHowToCopy(cure, is_in_pod);
    if (!unsent.value_or("").empty())
      Say("the error names a file that was not sent, and a retry cannot add it. If the tasks read "
          "it, repeat your command and add: " +
          *unsent);
    return code;
  }
  // The next command may name the batch as `last`.
  const bool is_known = client::AwaitKnown(**cluster, batch).ok();
  if (halted.has_value()) {
    Say(absl::StrCat("batch ", batch, " ", *halted));
  } else if (is_known) {
    PrintObstacle(**cluster, batch, spec);
  }
  return PrintId(batch, NameOfNewBatch(**cluster, batch, wanted.is_stamped));
}

}  // namespace fanmill::cli
