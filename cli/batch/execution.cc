#include "cli/batch/execution.h"

#include <csignal>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "batch/options/batch_names.h"
#include "batch/options/own_command.h"
#include "batch/output/follow.h"
#include "batch/output/output.h"
#include "batch/output/own_folders.h"
#include "batch/output/returned_files.h"
#include "batch/submit/file_sender.h"
#include "batch/submit/submission.h"
#include "cli/batch/exec.h"
#include "cli/batch/exec_files.h"
#include "cli/batch/gang_parts.h"
#include "cli/batch/live_printer.h"
#include "fleet/jobs/jobs_view.h"
#include "fleet/outlast_outage.h"
#include "lib/client/await.h"
#include "lib/client/batch_end.h"
#include "lib/client/batch_writer.h"
#include "lib/client/connection.h"
#include "lib/command/live_output.h"
#include "lib/core/printable.h"
#include "lib/core/status_macros.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"
#include "lib/terminal/command.h"
#include "lib/terminal/receipts.h"
#include "lib/terminal/stdout.h"

namespace fanmill::cli {
namespace {

constexpr int kExitExecTimedOut = 124;
constexpr int kExitExecNotStarted = 127;
constexpr int kExitExecCancelled = kExitSignalBase + SIGTERM;

constexpr size_t kExecReasonBytesMax = 1000;
constexpr Duration kExecFirstWait = Millis(50);
constexpr Duration kExecWaitSlice = Millis(400);
constexpr Duration kExecQuietWait = Seconds(2);  // A shorter wait in the queue needs no line.

int ExecCodeOf(const client::Result& result) {
  switch (result.status) {
    case pb::OK:
      return kExitOk;
    case pb::FAILED:
      return result.code;
    case pb::SIGNALLED:
      return kExitSignalBase + result.code;
    case pb::TIMED_OUT:
      return kExitExecTimedOut;
    case pb::NOT_STARTED:
      return kExitExecNotStarted;
    case pb::CANCELLED:
      return kExitExecCancelled;
    default:
      return kExitExecFailed;
  }
}

// Explains an end that is not the command's own.
void ExplainExecEnd(const client::Result& result) {
  const std::string why =
      Printable(result.err.substr(0, result.err.find_last_not_of('\n') + 1), kExecReasonBytesMax);
  if (result.status == pb::TIMED_OUT) {
    Say("the command was stopped, because it ran longer than --timeout");
  } else if (result.status == pb::NOT_STARTED) {
    Say(why);
  } else if (result.status == pb::CANCELLED) {
    Say(why.empty() ? "the command was cancelled" : "the command was cancelled: " + why);
  } else if (!result.ok() && result.status != pb::FAILED && result.status != pb::SIGNALLED) {
    Say("the command was lost: " + why);
  }
}

// The caller gets the command's own exit code, and needs no advice about it.
std::string NameInExec(const std::string& option) { return option == "--ok-exit" ? "" : option; }

// One command, from the submit until it has ended or has stopped.
class Execution {
 public:
  Execution(ClusterOptions options, pb::Spec spec)
      : options_(std::move(options)), spec_(std::move(spec)), notices_(options_.controller) {
    if (spec_.has_gang()) gang_.emplace(spec_.gang().parts());
  }

  // Returns the exit code.
  int Run(const std::string& payload, const ExecOptions& wanted, ExecFiles files) {
    const bool detach = wanted.detach;
    absl::Status sent =
        detach ? absl::OkStatus() : returned_.WriteTo(wanted.files.return_to, spec_);
    if (sent.ok()) sent = Submit(payload, std::move(files), wanted.IsLive());
    if (sent.ok() && detach) sent = PrintNumber(wanted.is_stamped);
    const absl::StatusOr<int> code = !sent.ok() ? sent : detach ? absl::StatusOr<int>(0) : Wait();
    const absl::Cleanup close = [this] { returned_.Close(); };  // No destructor runs.
    if (code.ok()) return *code;
    const int failed = ExecFailed(code.status());
    if (batch() != 0 && (gang_ || !result_.has_value()) && Stop()) WriteUnfinished();
    if (gang_) gang_->PrintOutputs().IgnoreError();  // of the parts that had ended
    return failed;
  }

 private:
  absl::Status Submit(const std::string& payload, ExecFiles files, bool is_live) {
    RETURN_IF_ERROR(submission_.Connect(options_, OutlastOutages));
    RETURN_IF_ERROR(cluster().ConnectServers());
    const auto add = [&](client::BatchWriter&, FileSender& sender) {
      for (uint32_t part = 1; part < spec_.gang().parts(); ++part)
        RETURN_IF_ERROR(sender.Add({.payload = payload}));
      return sender.Add({.payload = payload, .block = std::move(files.block)});
    };
    RETURN_IF_ERROR(submission_.Send(
        {spec_, std::move(files.software), std::move(files.common), payload}, add));
    cluster().connection().OnSilence(nullptr);  // The reader reports an outage itself.
    spec_ = WithOwnCommand(std::move(spec_), payload);
    if (is_live) live_.emplace(cluster(), batch(), 0, gang_ ? "part 0" : "the command");
    return absl::OkStatus();
  }

  // The caller may use the number at once, so the controller has to know it first.
  absl::Status PrintNumber(bool is_stamped) {
    absl::Status known = OutlastOutage(
        cluster(), [this] { return client::AwaitKnown(cluster(), batch()); }, true);
    if (!known.ok()) return known;
    submission_.PrintObstacle();
    if (const auto plan = gang_ ? JobPlanOf(options_.controller) : std::nullopt)
      Say("Fanmill requests no " + plan->kind.Title() + " jobs for a command with --nodes");
    return WriteAndFlushStdout(NameOfNewBatch(cluster(), batch(), is_stamped) + "\n");
  }

  // Prints the output, and returns the exit code when the batch has ended. No second copy of the
  // task runs then (R148), and the sink may delete the output when it needs space (R68).
  absl::StatusOr<int> Wait() {
    const auto followed = live_.has_value() ? FollowLive(*live_) : FollowStored(WatchOfTask());
    if (!followed.ok()) return followed.status();
    if (followed->reader_gone) return NobodyReads();
    if (!followed->ended) return absl::CancelledError("interrupted");
    if (gang_) RETURN_IF_ERROR(gang_->PrintOutputs());
    if (gang_) result_ = gang_->End();
    if (result_.has_value() && followed->missing == 0) {
      submission_.waits().OnDelivered(cluster(), batch(), followed->backlog);
      if (client::MayRunInOwnFolders(spec_)) PrintOwnFolders(cluster(), batch());
      if (!result_->ok()) PrintKeptFiles(cluster(), batch(), spec_);
      gang_ ? gang_->PrintFailures() : ExplainExecEnd(*result_);
      for (const Problem& hint : followed->hints) Say(hint.text);
      return returned_.ExitCode(kExitOk) == kExitOk ? ExecCodeOf(*result_) : kExitExecFailed;
    }
    if (gang_ ? followed->missing > 0 : result_.has_value() || !followed->end.cancelled) {
      return ExecFailed(absl::DataLossError(client::ExplainEnd(batch(), {.ok = 1}, 1, {}).text +
                                            "; run the command again"));
    }
    client::BatchStatus status;
    if (spec_.has_order() || gang_) status = cluster().StatusOf(batch()).value_or(status);
    Say("the command " +
        client::CancelText(status.progress, absl::StrCat(" (batch ", batch(), ")")));
    Stop();
    return kExitExecCancelled;
  }

  absl::StatusOr<Followed> FollowStored(const Watch& watch) {
    const auto output = Output::Open({});
    if (!output.ok()) return output.status();
    return FollowResults(cluster(), batch(), **output, watch);
  }

  absl::StatusOr<Followed> FollowLive(LivePrinter& live) {
    absl::StatusOr<bool> is_printed = true;
    Watch watch = WatchOfTask();
    watch.first_wait = watch.wait = live.NextPause();
    watch.stop = [&] { return !is_printed.ok(); };
    watch.on_result = [&](const client::Result& result) {
      if (absl::Status kept = gang_ ? gang_->Add(result) : absl::OkStatus(); !kept.ok())
        is_printed = kept;
      if (result.task != 0) return;
      if (!result.part) result_ = result;
      if (is_printed.value_or(false)) is_printed = live.PrintStored(result);
    };
    watch.on_idle = [&](bool sink_replies) {
      const absl::Status printed = result_.has_value() ? absl::OkStatus() : PrintLive(live);
      watch.wait = live.NextPause();
      return printed.ok() ? OnLongWait(sink_replies) : printed;
    };
    Output unprinted;
    absl::StatusOr<Followed> followed = FollowResults(cluster(), batch(), unprinted, watch);
    if (!is_printed.ok()) return is_printed.status();
    if (*is_printed || !followed.ok() || !followed->ended) return followed;
    Watch again{.spec = &spec_, .name_of = NameInExec};
    if (gang_) again.only_tasks.emplace().Add(0);
    return FollowStored(again);
  }

  absl::Status PrintLive(LivePrinter& live) {
    const auto state = live.PrintLive();
    if (state.ok() && *state == pb::OutputReply::RUNNING) notices_.OnWait(pb::WAIT_NONE);
    return state.status();
  }

  Watch WatchOfTask() {
    Watch watch{.is_new = true,
                .files = &returned_,
                .spec = &spec_,
                .name_of = NameInExec,
                .first_wait = kExecFirstWait,
                .wait = kExecWaitSlice};
    watch.on_result = [this](const client::Result& result) {
      if (!result.part) result_ = result;
    };
    watch.on_pause = [this, quiet_until = Now() + kExecQuietWait](const std::string& why,
                                                                  pb::WaitKind kind) mutable {
      const bool is_queued = kind == pb::WAIT_TURN || kind == pb::WAIT_EARLIER_BATCH;
      if (!is_queued || Now() < quiet_until) return;
      quiet_until = kNever;
      SayWaiting(batch(), why);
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
    if (!sink_replies) cluster().SetPatience(client::Options().patience);
    const auto listen = [this] { return cluster().Listen(); };
    const absl::Status listens = sink_replies ? listen() : OutlastOutage(cluster(), listen);
    if (cluster().ShutdownHeard() && IsWaiting()) {  // It would run at the cluster's next start.
      return absl::UnavailableError("the cluster is shutting down, so the command will not run");
    }
    return absl::IsUnavailable(listens) && sink_replies ? absl::OkStatus() : listens;
  }

  bool IsWaiting() {
    const absl::StatusOr<client::BatchStatus> status = cluster().StatusOf(batch());
    return status.ok() && status->progress.outstanding() + client::EndedOf(status->progress) == 0;
  }

  // Cancels the batch, and waits until every worker has confirmed. A quick stop prints nothing.
  // Returns true if the batch has ended.
  bool Stop() {
    const absl::Status accepted = submission_.Cancel();
    if (SignalSeen() == SIGINT) std::signal(SIGINT, SIG_DFL);  // a second Ctrl-C ends the wait
    const auto explain = [](const std::string&) {
      Say("waiting for the command to stop; it is killed when its --grace is over");
    };
    const Duration grace = Micros(static_cast<int64_t>(spec_.grace_us()));
    if (live_.has_value() && accepted.ok()) live_->PrintUntilStopped(grace);
    const absl::StatusOr<pb::CommandReply> reply =
        accepted.ok() ? client::CancelAndAwait(cluster(), batch(), explain, grace) : accepted;
    if (absl::IsFailedPrecondition(reply.status())) return true;  // It has ended by itself.
    if (reply.ok() && reply->done()) {
      Receipts().ShowMissing(reply->members(), absl::StrCat("batch ", batch()));
    } else if (cluster().ShutdownHeard()) {
      Say("the command may not have been cancelled, and then runs when the cluster starts again");
    } else {
      Say(absl::StrCat("the command may still be running; to stop it: fanmill cancel ", batch()));
    }
    return reply.ok() && reply->done();
  }

  void WriteUnfinished() {
    returned_.Begin(cluster(), batch());
    const absl::Status written = returned_.WriteAndReportUnfinished(nullptr, true);
    if (written.ok()) return;
    Say(absl::StrCat(written.message(), "; to write the files later: fanmill fetch ", batch()));
  }

  client::Cluster& cluster() { return submission_.cluster(); }
  uint32_t batch() const { return submission_.batch(); }

  const ClusterOptions options_;
  pb::Spec spec_;
  Submission submission_;
  std::optional<client::Result> result_;  // of the first task; at the end of a gang, its End()
  std::optional<LivePrinter> live_;       // of the first task
  std::optional<GangParts> gang_;
  ReturnedFiles returned_;
  JobNotices notices_;
};

}  // namespace

int RunExec(const CommandLine& line, pb::Spec spec, const std::string& payload, ExecFiles files,
            const ExecOptions& options) {
  if (options.IsLive()) spec.add_env(kLiveOutputEntry);
  WatchSignals();
  // The process ends next, so it does not wait for the threads of its sockets.
  static auto* const execution = new Execution(line.cluster, std::move(spec));
  return execution->Run(payload, options, std::move(files));
}

int ExecFailed(const absl::Status& why) {
  if (absl::IsAborted(why)) return kExitSignalBase + SIGPIPE;  // as silently as a local command
  const int code = Complain(why);
  if (SignalSeen() != 0) return kExitSignalBase + SignalSeen();  // It may have interrupted a write.
  return code > kExitSignalBase ? code : kExitExecFailed;
}

}  // namespace fanmill::cli
