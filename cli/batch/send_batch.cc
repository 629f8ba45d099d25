#include "cli/batch/send_batch.h"

#include <csignal>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "batch/options/batch_names.h"
#include "batch/output/following.h"
#include "batch/output/output.h"
#include "batch/output/own_folders.h"
#include "batch/output/returned_files.h"
#include "batch/output/worker_hosts.h"
#include "cli/batch/batch_progress.h"
#include "cli/batch/temporary_batch.h"
#include "fleet/jobs/jobs_view.h"
#include "fleet/outlast_outage.h"
#include "lib/client/await.h"
#include "lib/client/batch_end.h"
#include "lib/client/connection.h"
#include "lib/client/store.h"
#include "lib/core/handlers.h"
#include "lib/core/status_macros.h"
#include "lib/files/paths.h"
#include "lib/terminal/stdout.h"

namespace fanmill::cli {
namespace {

constexpr char kWhileSending[] = " while its tasks were being sent";

int Detached(uint32_t batch, int signal) {
  Advise(absl::StrCat("stopped waiting; batch ", batch, " continues. To wait again: fanmill wait ",
                      batch, "; to print its outputs: fanmill results ", batch,
                      "; to stop it: fanmill cancel ", batch));
  return kExitSignalBase + signal;
}

int ConcludeWait(Submission& submission, Following& follow) {
  const uint32_t batch = submission.batch();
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
    if (status.ok()) SayIncidents(status->progress);
    if (status.ok() && client::MayRunInOwnFolders(submission.spec()))
      PrintOwnFolders(follow.cluster(), batch);
    if (status.ok() && followed->failed > 0)
      PrintKeptFiles(follow.cluster(), batch, submission.spec());
    if (status.ok()) submission.waits().OnDelivered(follow.cluster(), batch, followed->backlog);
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

// Cancels a batch that lacks tasks, so that it does not look whole. Returns the exit code.
int Abandon(Submission& submission, const absl::Status& why) {
  const uint32_t batch = submission.batch();
  submission.BeginCleanUp();
  if (absl::IsFailedPrecondition(why)) {
    if (const std::optional<int> code = ExplainRefusal(submission.cluster(), batch)) return *code;
  }
  const int code = Complain(why);
  if (submission.Cancel().ok()) {
    Say(absl::StrCat("batch ", batch, " was cancelled because not all of its tasks were sent"));
  } else {
    Advise(absl::StrCat("batch ", batch,
                        " is incomplete and will not finish; cancel it with: fanmill cancel ",
                        batch));
  }
  return code;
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
std::optional<std::string> WhyHalted(Submission& submission, const absl::Status& sent) {
  if (!submission.spec().has_halt() || !absl::IsFailedPrecondition(sent)) return std::nullopt;
  submission.BeginCleanUp();
  const absl::StatusOr<client::BatchStatus> status =
      submission.cluster().StatusOf(submission.batch());
  if (!status.ok() || !status->progress.has_halted()) return std::nullopt;
  return client::CancelText(status->progress, kWhileSending);
}

// One batch, from the connection to the exit code. With --wait, a thread prints its results while
// this one still sends its tasks.
class BatchSender {
 public:
  BatchSender(const ClusterOptions& options, const NewTasks& tasks, const WaitOptions& wanted)
      : options_(options), tasks_(tasks), wanted_(wanted) {}

  absl::Status OpenOutputs(pb::Spec& spec) {
    if (!wanted_.wait) return absl::OkStatus();
    TaskWords words = WordsOf(spec, &values_);
    words.host = [this](const client::Result& result) { return hosts_.Of(result); };
    ASSIGN_OR_RETURN(output_, Output::Open(wanted_.output, std::move(words)));
    return files_.WriteTo(wanted_.output.return_to, spec);
  }

  absl::Status OpenBatch(NewBatch batch) {
    RETURN_IF_ERROR(ConnectSideBySide(batch.spec));
    if (batch.spec.has_halt())  // R156
      batch.spec.mutable_halt()->set_awaits_seal(tasks_.are_at_hand && !batch.spec.halt().on_ok());
    RETURN_IF_ERROR(submission_.Open(std::move(batch)));
    // The input may not be repeatable, so the rest of it also waits for a ventilator that is gone.
    submission_.writer().OnOutage(std::bind_front(SayIntakeOutage, submission_.batch()));
    return absl::OkStatus();
  }

  // Returns the exit code.
  int FillAndPrintNumber() {
    const uint32_t batch = submission_.batch();
    const absl::Status sent = Fill(nullptr);
    const std::optional<std::string> halted = WhyHalted(submission_, sent);
    if (!sent.ok() && !halted.has_value()) return Abandon(submission_, sent);
    // The next command may name the batch as `last`.
    const bool is_known = client::AwaitKnown(submission_.cluster(), batch).ok();
    if (halted.has_value()) {
      Say(absl::StrCat("batch ", batch, " ", *halted));
    } else if (is_known) {
      submission_.PrintObstacle();
    }
    return PrintId(batch, NameOfNewBatch(submission_.cluster(), batch, wanted_.is_stamped));
  }

  // Returns the exit code.
  int FillAndPrintResults() {
    const uint32_t batch = submission_.batch();
    StartReader();
    std::optional<BatchProgressLine> line;
    if (!tasks_.are_typed) line.emplace(options_, batch, wanted_.progress);
    const absl::Status sent = Fill(&values_);
    if (!sent.ok() && !WhyHalted(submission_, sent) && !(IsOver() && files_.has_set_aside())) {
      line.reset();
      return ConcludeUnsent(sent);
    }
    if (tasks_.are_typed) line.emplace(options_, batch, wanted_.progress);
    reader_->Result().IgnoreError();
    line.reset();
    if (files_.has_set_aside()) output_->Finish().IgnoreError();
    if (temporary_.has_value() && SignalSeen() != 0) WriteUnfinished();
    return files_.ExitCode(ConcludeWait(submission_, *reader_));
  }

 private:
  absl::Status ConnectSideBySide(const pb::Spec& spec) {
    RETURN_IF_ERROR(submission_.Connect(options_, OutlastOutages, [this] { return IsOver(); }));
    submission_.cluster().connection().Prepare({Channel::kIntake});
    if (!wanted_.wait) return submission_.cluster().Listen();
    ASSIGN_OR_RETURN(for_reader_, ConnectPatiently(options_));
    for_reader_->connection().Prepare({Channel::kFacts});
    RETURN_IF_ERROR(submission_.cluster().Listen());
    RETURN_IF_ERROR(for_reader_->Listen());
    return ReturnsFiles(spec) ? client::OpenStore(*for_reader_) : absl::OkStatus();
  }

  void StartReader() {
    std::unique_ptr<client::Cluster> cluster = std::move(for_reader_);
    const auto stop = [this] {
      notices_.Update();
      return SignalSeen() != 0;
    };
    Watch watch{.stop = stop,
                .on_wait = std::bind_front(&JobNotices::OnWait, &notices_),
                .reword = std::bind_front(WaitingInFleet, options_.controller),
                .is_new = true,
                .files = &files_,
                .spec = &submission_.spec()};
    hosts_.Use(*cluster, submission_.batch());
    if (!HasLastingCluster()) temporary_.emplace(*cluster, submission_.batch(), watch);
    reader_.emplace(std::move(cluster), submission_.batch(), *output_, std::move(watch));
  }

  absl::Status Fill(TaskValues* values) {
    const auto interrupted = [this] { return SignalSeen() != 0 || IsOver(); };
    return submission_.Fill([&](client::BatchWriter& writer, FileSender& sender) {
      return tasks_.add(writer, sender, interrupted, values);
    });
  }

  // The snapshots of a temporary cluster go with it. R292
  void WriteUnfinished() {
    const pb::Files& files = submission_.spec().files();
    if (!files.has_checkpoints() && files.returned_failed().empty()) return;
    const uint32_t batch = submission_.batch();
    if (SignalSeen() == SIGINT) std::signal(SIGINT, SIG_DFL);  // A second Ctrl-C ends the wait.
    const auto explain = [](const std::string&) {
      Say("waiting for the files of the stopped tasks");
    };
    absl::Status written = submission_.Cancel();
    if (written.ok())
      written = client::CancelAndAwait(submission_.cluster(), batch, explain).status();
    if (absl::IsFailedPrecondition(written)) written = absl::OkStatus();  // It has ended by itself.
    files_.Begin(submission_.cluster(), batch);
    if (written.ok()) written = files_.WriteAndReportUnfinished(nullptr, true);
    if (!written.ok())
      Say(absl::StrCat("cannot write the files of the stopped tasks: ", written.message()));
  }

  // A cancel may have ended the batch meanwhile.
  int ConcludeUnsent(const absl::Status& why) {
    if (!IsOver()) return Abandon(submission_, why);
    const absl::StatusOr<Followed>& followed = reader_->Result();
    if (!followed.ok()) return Abandon(submission_, followed.status());
    if (followed->ended) return Conclude(submission_.batch(), *followed);
    return Abandon(submission_, followed->reader_gone ? NobodyReads() : why);
  }

  bool IsOver() const { return reader_.has_value() && reader_->over(); }

  const ClusterOptions& options_;
  const NewTasks& tasks_;
  const WaitOptions& wanted_;
  Submission submission_;
  std::unique_ptr<client::Cluster> for_reader_;  // until the reader starts
  TaskValues values_;
  WorkerHosts hosts_;
  std::unique_ptr<Output> output_;
  ReturnedFiles files_;
  JobNotices notices_{options_.controller};
  std::optional<TemporaryBatch> temporary_;
  std::optional<Following> reader_;  // Its thread uses the members above, so it ends first.
};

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

int SendBatch(const ClusterOptions& options, NewBatch batch, const NewTasks& tasks,
              const WaitOptions& wanted) {
  BatchSender sender(options, tasks, wanted);
  if (absl::Status opened = sender.OpenOutputs(batch.spec); !opened.ok()) return Complain(opened);
  WatchSignals();
  const client::Relatives* const relatives = batch.relatives;
  const absl::Status opened = sender.OpenBatch(std::move(batch));
  if (relatives != nullptr && relatives->missed != 0) return kExitUnable;
  if (!opened.ok()) return Complain(opened);
  return wanted.wait ? sender.FillAndPrintResults() : sender.FillAndPrintNumber();
}

}  // namespace fanmill::cli
