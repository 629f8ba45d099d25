#include "cli/batch/execution.h"

#include <csignal>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "cli/base/batch_names.h"
#include "cli/base/command.h"
#include "cli/base/receipts.h"
#include "cli/base/stdout.h"
#include "cli/batch/exec.h"
#include "cli/batch/exec_files.h"
#include "cli/batch/file_sender.h"
#include "cli/batch/live_printer.h"
#include "cli/batch/send_batch.h"
#include "cli/batch/size_warning.h"
#include "cli/fleet/jobs/jobs_view.h"
#include "cli/fleet/outlast_outage.h"
#include "cli/output/follow.h"
#include "cli/output/output.h"
#include "cli/output/returned_files.h"
#include "lib/client/await.h"
#include "lib/client/batch_end.h"
#include "lib/client/batch_writer.h"
#include "lib/command/live_output.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"

namespace fanmill::cli {
namespace {

constexpr int kExitExecTimedOut = 124;
constexpr int kExitExecNotStarted = 127;
constexpr int kExitExecCancelled = kExitSignalBase + SIGTERM;

constexpr size_t kExecReasonBytesMax = 1000;
constexpr Duration kExecFirstWait = Millis(50);
constexpr Duration kExecWaitSlice = Millis(400);
constexpr Duration kExecQuietWait = Seconds(2);  // A shorter wait in the queue needs no line.

// Returns the exit code for the end of the task, and explains an end that is not the command's own.
int ExecCodeOf(const client::Result& result) {
  const std::string why =
      Printable(result.err.substr(0, result.err.find_last_not_of('\n') + 1), kExecReasonBytesMax);
  switch (result.status) {
    case pb::OK:
      return kExitOk;
    case pb::FAILED:
      return result.code;
    case pb::SIGNALLED:
      return kExitSignalBase + result.code;
    case pb::TIMED_OUT:
      Say("the command was stopped, because it ran longer than --timeout");
      return kExitExecTimedOut;
    case pb::NOT_STARTED:
      Say(why);
      return kExitExecNotStarted;
    case pb::CANCELLED:
      Say(why.empty() ? "the command was cancelled" : "the command was cancelled: " + why);
      return kExitExecCancelled;
    default:
      Say("the command was lost: " + why);
      return kExitExecFailed;
  }
}

// One command, from the submit until it has ended or has stopped.
class Execution {
 public:
  Execution(ClusterOptions options, pb::Spec spec)
      : options_(std::move(options)), spec_(std::move(spec)), notices_(options_.controller) {}

  // Returns the exit code.
  int Run(const std::string& payload, const ExecOptions& wanted, ExecFiles files) {
    const bool detach = wanted.detach;
    absl::Status sent =
        detach ? absl::OkStatus() : returned_.WriteTo(wanted.files.return_to, spec_);
    if (sent.ok()) sent = Submit(payload, std::move(files), wanted.is_live);
    if (sent.ok() && detach) sent = PrintNumber(wanted.is_stamped);
    const absl::StatusOr<int> code = !sent.ok() ? sent : detach ? absl::StatusOr<int>(0) : Wait();
    if (code.ok()) return *code;
    const int failed = ExecFailed(code.status());
    if (batch_ != 0 && !result_.has_value()) Stop();
    return failed;
  }

  // Returns true if the host has lacked the command's directory or program.
  bool lacked_files() const { return result_.has_value() && LacksFiles(spec_, *result_); }
  bool was_in_pod() const { return result_.has_value() && PodLacksDirectory(*result_); }
  const pb::Spec& spec() const { return spec_; }

 private:
  absl::Status Submit(const std::string& payload, ExecFiles files, bool is_live) {
    auto cluster =
        Connect(options_, OnSignal::kGoOn, [this] { return may_stop_ && SignalSeen() != 0; });
    if (!cluster.ok()) return cluster.status();
    cluster_ = *std::move(cluster);
    absl::Status found = OutlastOutage(*cluster_, [this] { return cluster_->ConnectServers(); });
    if (found.ok() && is_live) found = cluster_->Require(kRevisionSteering, "fanmill exec -u");
    if (!found.ok()) return found;
    // Without the reply to this request, the batch would stay open and could not be cancelled.
    may_stop_ = false;
    const auto writer = client::BatchWriter::Open(*cluster_, spec_);
    may_stop_ = true;
    if (!writer.ok()) return writer.status();
    batch_ = (*writer)->batch();
    if (is_live) live_.emplace(*cluster_, batch_, 0, "the command");
    WarnOfLargestSize(*cluster_, spec_);
    (*writer)->OnFull([this](const std::string& why) { SayWaiting(batch_, why); });
    FileSender sender(**writer, spec_);
    absl::Status added = sender.SendSoftware(std::move(files.software));
    if (added.ok() && spec_.has_files()) added = sender.SendCommon(files.common);
    if (added.ok()) added = sender.Add({.payload = payload, .block = std::move(files.block)});
    if (added.ok()) added = sender.Flush();
    if (added.ok()) added = (*writer)->Seal();
    // The ventilator refuses only if the batch has ended, and its results then show how.
    return absl::IsFailedPrecondition(added) ? absl::OkStatus() : added;
  }

  // The caller may use the number at once, so the controller has to know it first.
  absl::Status PrintNumber(bool is_stamped) {
    absl::Status known = OutlastOutage(
        *cluster_, [this] { return client::AwaitKnown(*cluster_, batch_); }, true);
    if (!known.ok()) return known;
    PrintObstacle(*cluster_, batch_, spec_);
    return WriteAndFlushStdout(NameOfNewBatch(*cluster_, batch_, is_stamped) + "\n");
  }

  // Prints the output, and returns the exit code when the batch has ended. No second copy of the
  // task runs then (R148), and the sink may delete the output when it needs space (R68).
  absl::StatusOr<int> Wait() {
    const auto followed = live_.has_value() ? FollowLive(*live_) : FollowStored(WatchOfTask());
    if (!followed.ok()) return followed.status();
    if (followed->reader_gone) return NobodyReads();
    if (!followed->ended) return absl::CancelledError("interrupted");
    if (followed->failures.lacked_access()) {
      const std::string advice =
          followed->failures.AdviceAboutUser(cluster_->Status(batch_).value_or(pb::CommandReply()));
      if (!advice.empty()) Say(advice);
    }
    const std::string cure = followed->failures.AdviceAboutSoftware(spec_);
    if (!cure.empty()) Say(cure);
    if (result_.has_value() && followed->missing == 0) {
      return returned_.ExitCode(kExitOk) == kExitOk ? ExecCodeOf(*result_) : kExitExecFailed;
    }
    if (result_.has_value() || !followed->end.cancelled) {
      return ExecFailed(absl::DataLossError(client::ExplainEnd(batch_, {.ok = 1}, 1, {}).text +
                                            "; run the command again"));
    }
    client::BatchStatus status;
    if (spec_.has_order()) status = cluster_->StatusOf(batch_).value_or(status);
    Say("the command " +
        client::CancelText(status.progress, absl::StrCat(" (batch ", batch_, ")")));
    Stop();
    return kExitExecCancelled;
  }

  absl::StatusOr<Followed> FollowStored(const Watch& watch) {
    const auto output = Output::Open({});
    if (!output.ok()) return output.status();
    return FollowResults(*cluster_, batch_, **output, watch);
  }

  absl::StatusOr<Followed> FollowLive(LivePrinter& live) {
    absl::StatusOr<bool> is_printed = true;
    Watch watch = WatchOfTask();
    watch.first_wait = watch.wait = live.NextPause();
    watch.stop = [&] { return !is_printed.ok(); };
    watch.on_result = [&](const client::Result& result) {
      if (!result.part) result_ = result;
      if (is_printed.value_or(false)) is_printed = live.PrintStored(result);
    };
    watch.on_idle = [&](bool sink_replies) {
      const absl::Status printed = result_.has_value() ? absl::OkStatus() : PrintLive(live);
      watch.wait = live.NextPause();
      return printed.ok() ? OnLongWait(sink_replies) : printed;
    };
    Output unprinted;
    absl::StatusOr<Followed> followed = FollowResults(*cluster_, batch_, unprinted, watch);
    if (!is_printed.ok()) return is_printed.status();
    if (*is_printed || !followed.ok() || !followed->ended) return followed;
    return FollowStored({});
  }

  absl::Status PrintLive(LivePrinter& live) {
    const auto state = live.PrintLive();
    if (state.ok() && *state == pb::OutputReply::RUNNING) notices_.OnWait(pb::WAIT_NONE);
    return state.status();
  }

  Watch WatchOfTask() {
    Watch watch{
        .is_new = true, .files = &returned_, .first_wait = kExecFirstWait, .wait = kExecWaitSlice};
    watch.on_result = [this](const client::Result& result) {
      if (!result.part) result_ = result;
    };
    watch.on_pause = [this, quiet_until = Now() + kExecQuietWait](const std::string& why,
                                                                  pb::WaitKind kind) mutable {
      const bool is_queued = kind == pb::WAIT_TURN || kind == pb::WAIT_EARLIER_BATCH;
      if (!is_queued || Now() < quiet_until) return;
      quiet_until = kNever;
      SayWaiting(batch_, why);
    };
    watch.on_wait = std::bind_front(&JobNotices::OnWait, &notices_);
    watch.reword = std::bind_front(WaitingInFleet, options_.controller);
    watch.on_outage = [](uint32_t batch, const char* server, bool silent) {
      SayAbout(batch, client::OutageText(server, silent));
    };
    watch.on_idle = std::bind_front(&Execution::OnLongWait, this);
    return watch;
  }

  // A short command ends without the further connection that reports a shutdown. If both the
  // controller and the sink are silent before it exists, the cluster is gone.
  absl::Status OnLongWait(bool sink_replies) {
    notices_.Update();
    if (!sink_replies) cluster_->SetPatience(client::Options().patience);
    const absl::Status listens = cluster_->Listen();
    if (cluster_->ShutdownHeard() && IsWaiting()) {  // It would run at the cluster's next start.
      return absl::UnavailableError("the cluster is shutting down, so the command will not run");
    }
    return absl::IsUnavailable(listens) && sink_replies ? absl::OkStatus() : listens;
  }

  bool IsWaiting() {
    const absl::StatusOr<client::BatchStatus> status = cluster_->StatusOf(batch_);
    return status.ok() && status->progress.outstanding() + client::EndedOf(status->progress) == 0;
  }

  // Cancels the batch, and waits until every worker has confirmed. A quick stop prints nothing.
  void Stop() {
    may_stop_ = false;
    cluster_->SetPatience(client::Options().patience);
    const absl::Status accepted = client::CancelNew(*cluster_, batch_);
    if (SignalSeen() == SIGINT) std::signal(SIGINT, SIG_DFL);  // a second Ctrl-C ends the wait
    const auto explain = [](const std::string&) {
      Say("waiting for the command to stop; it is killed when its --grace is over");
    };
    const Duration grace = Micros(static_cast<int64_t>(spec_.grace_us()));
    if (live_.has_value() && accepted.ok()) live_->PrintUntilStopped(grace);
    const absl::StatusOr<pb::CommandReply> reply =
        accepted.ok() ? client::CancelAndAwait(*cluster_, batch_, explain, grace) : accepted;
    if (absl::IsFailedPrecondition(reply.status())) return;  // the task has ended by itself
    if (reply.ok() && reply->done()) {
      Receipts().ShowMissing(reply->members(), absl::StrCat("batch ", batch_));
    } else if (cluster_->ShutdownHeard()) {
      Say("the command may not have been cancelled, and then runs when the cluster starts again");
    } else {
      Say(absl::StrCat("the command may still be running; to stop it: fanmill cancel ", batch_));
    }
  }

  const ClusterOptions options_;
  pb::Spec spec_;
  std::unique_ptr<client::Cluster> cluster_;
  uint32_t batch_ = 0;    // 0: not opened yet
  bool may_stop_ = true;  // a signal interrupts the calls that wait for the cluster
  std::optional<client::Result> result_;
  std::optional<LivePrinter> live_;  // with -u
  ReturnedFiles returned_;
  JobNotices notices_;
};

}  // namespace

int RunExec(const CommandLine& line, pb::Spec spec, const std::string& payload, ExecFiles files,
            const ExecOptions& options) {
  if (options.is_live) spec.add_env(kLiveOutputEntry);
  WatchSignals();
  // The process ends next, so it does not wait for the threads of its sockets.
  static auto* const execution = new Execution(line.cluster, std::move(spec));
  const int code = execution->Run(payload, options, std::move(files));
  if (execution->lacked_files())
    SayHowToCopy(OptionsForExecFiles(line.command, execution->spec()), execution->was_in_pod());
  return code;
}

int ExecFailed(const absl::Status& why) {
  if (absl::IsAborted(why)) return kExitSignalBase + SIGPIPE;  // as silently as a local command
  const int code = Complain(why);
  if (SignalSeen() != 0) return kExitSignalBase + SignalSeen();  // It may have interrupted a write.
  return code > kExitSignalBase ? code : kExitExecFailed;
}

}  // namespace fanmill::cli
