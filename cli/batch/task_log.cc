#include "cli/batch/task_log.h"

#include <csignal>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cli/base/command.h"
#include "cli/batch/live_printer.h"
#include "cli/output/failures.h"
#include "cli/output/follow.h"
#include "cli/output/worker_hosts.h"
#include "lib/client/await.h"
#include "lib/client/batch_end.h"
#include "lib/client/batch_follower.h"
#include "lib/client/outage.h"
#include "lib/client/result_reader.h"
#include "lib/core/handlers.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"

namespace fanmill::cli {
namespace {

constexpr Duration kStoredWait = Millis(100);
// A task that starts or ends just now is neither at its worker nor at the sink.
constexpr int kLooksWithoutFollow = 3;

class TaskLog {
 public:
  TaskLog(client::Cluster& cluster, const ChosenTasks& task, bool follow)
      : cluster_(cluster),
        task_(task),
        position_(task.positions.ranges().begin()->first),
        follow_(follow),
        printer_(cluster, task.batch(), position_, task.Text(),
                 !task.status.progress.handler().empty() && IsTool(task.status.progress.handler())),
        outage_("the ventilator", std::bind_front(SayOutage, task.batch())) {
    ReadStoredFromStart();
  }

  // Returns the exit code.
  absl::StatusOr<int> Print() {
    if (follow_) cluster_.SetPatience(client::kRetryPatience);
    for (int looks = 0; follow_ || looks < kLooksWithoutFollow;) {
      const auto live = PrintLive();
      if (!live.ok()) return live.status();
      const pb::OutputReply::State state = live->value_or(pb::OutputReply::NOT_RUNNING);
      if (state == pb::OutputReply::RUNNING) {
        live_at_ = Now();
        if (!follow_) return kExitOk;
      } else {
        const absl::StatusOr<std::optional<int>> code = PrintStored();
        if (!code.ok()) return code.status();
        if (code->has_value()) return **code;
        if (!live->has_value() && !follow_)
          return absl::UnavailableError("the ventilator does not reply; to wait, add -f");
        if (state == pb::OutputReply::NOT_RUNNING) {
          ++looks;
          live_at_ = Now();
        } else if (absl::Status goes_on = OnNoLiveOutput(state); !goes_on.ok()) {
          return goes_on;
        }
      }
      WaitFor(printer_.NextPause());
    }
    if (task_.status.is_cancelled()) return OnBatchEnd(true);
    Say(absl::StrCat(task_.Text(), " is waiting; to wait for its output, add -f"));
    return kExitOk;
  }

 private:
  // Returns nothing if the ventilator is silent.
  absl::StatusOr<std::optional<pb::OutputReply::State>> PrintLive() {
    if (task_.status.ended()) return pb::OutputReply::NOT_RUNNING;
    auto state = printer_.PrintLive();
    if (state.ok() && follow_) state->has_value() ? outage_.OnAnswer() : outage_.OnSilence(Now());
    return state;
  }

  // Returns an error if the command should not wait for the task.
  absl::Status OnNoLiveOutput(pb::OutputReply::State state) {
    const bool is_busy = state == pb::OutputReply::BUSY;
    if (is_busy && Now() - live_at_ < kBusyPatience) return absl::OkStatus();
    if (std::exchange(explained_, true)) return absl::OkStatus();
    const char* cause = "its handler has no live output";
    if (is_busy) cause = "its worker does not reply, or too many commands read output";
    if (state == pb::OutputReply::WORKER_TOO_OLD) cause = "its worker is too old for live output";
    const std::string why = absl::StrCat(task_.Text(), " runs, but ", cause);
    if (!follow_) return absl::FailedPreconditionError(why + "; to wait, add -f");
    Say(why + (is_busy ? "; retrying" : "; waiting for its end"));
    return absl::OkStatus();
  }

  // Returns the exit code if the task or its batch has ended.
  absl::StatusOr<std::optional<int>> PrintStored() {
    for (bool in_output = false;;) {
      absl::StatusOr<std::optional<client::Result>> next = stored_->Next(kStoredWait);
      if (!next.ok()) return next.status();
      if (!next->has_value()) {
        const absl::StatusOr<std::optional<client::BatchEnd>> end = stored_->CheckEnd();
        if (!end.ok()) return end.status();
        if (end->has_value()) return OnBatchEnd((*end)->cancelled);
        if (in_output) continue;
        return std::nullopt;
      }
      in_output = true;
      const client::Result& result = **next;
      if (result.part && result.status == pb::LOST) return DamagedOutput();
      const absl::StatusOr<bool> printed = printer_.PrintStored(result);
      if (!printed.ok()) return printed.status();
      if (!*printed) ReadStoredFromStart();
      if (*printed && !result.part) return OnTaskEnd(result);
    }
  }

  void ReadStoredFromStart() {
    const client::WaitObserver observer = {
        .on_still = [this](const pb::BatchProgress& batch) { OnStill(batch); },
        .on_outage = std::bind_front(SayOutage, task_.batch())};
    stored_.emplace(cluster_, task_.batch(), observer, client::FollowOptions{.is_new = follow_});
    stored_->reader().OnlyTasks(task_.positions);
  }

  void OnStill(const pb::BatchProgress& batch) {
    if (!follow_ || printer_.has_started() || explained_) return;
    const std::string why = batch.waiting().empty() ? "" : ": " + batch.waiting();
    const std::string text = absl::StrCat(task_.Text(), " has not started yet", why);
    if (why.empty() ? reasons_.IsNew(text) : reasons_.IsNew(batch)) SayWaiting(0, text);
  }

  int OnTaskEnd(const client::Result& result) {
    if (result.ok()) return kExitOk;
    Failures failures;
    failures.Add(result, "", task_.numbers.NumberOf(position_), WorkerHosts().Of(result));
    SayAbout(task_.batch(), failures.Groups().front().text);
    return kExitTaskFailed;
  }

  int OnBatchEnd(bool cancelled) {
    if (!cancelled) return Complain(DamagedOutput());
    const absl::StatusOr<client::BatchStatus> status = cluster_.StatusOf(task_.batch());
    const pb::BatchProgress batch = status.ok() ? status->progress : pb::BatchProgress();
    const std::string& why = batch.cancel_reason();
    SayWaiting(0, absl::StrCat("batch ", task_.batch(), " was cancelled",
                               client::ByOtherText(batch.cancelled_by(), batch), " before ",
                               task_.Text(), " ended", why.empty() ? "" : ", because ", why));
    return kExitCancelled;
  }

  absl::Status DamagedOutput() const {
    return absl::DataLossError(
        absl::StrCat("the output of ", task_.Text(),
                     " is lost: data on the sink's disk is damaged (see the sink's log)"));
  }

  client::Cluster& cluster_;
  const ChosenTasks& task_;
  const uint64_t position_;
  const bool follow_;
  LivePrinter printer_;
  client::Outage outage_;
  client::WaitingReasons reasons_;
  std::optional<client::BatchFollower> stored_;
  Instant live_at_ = Now();  // the last time at which the ventilator was not BUSY
  bool explained_ = false;   // a notice has reported that there is no live output
};

}  // namespace

int PrintTaskLog(client::Cluster& cluster, const ChosenTasks& task, bool follow) {
  if (task.status.progress.results_dropped()) {
    const pb::ReadReply reply =
        client::AskAboutResults(cluster, task.batch()).value_or(pb::ReadReply());
    const std::string by = client::ByOtherText(reply.pruned_by(), task.status.progress);
    return Complain(absl::DataLossError(
        absl::StrCat("the results of batch ", task.batch(),
                     by.empty() ? " were deleted (disk space, --keep, or fanmill prune)"
                                : " were pruned" + by)));
  }
  if (absl::Status listens = cluster.Listen(); !listens.ok()) return Complain(listens);
  const absl::StatusOr<int> code = TaskLog(cluster, task, follow).Print();
  if (absl::IsAborted(code.status())) return kExitSignalBase + SIGPIPE;  // as `results | head`
  return code.ok() ? *code : Complain(code.status());
}

}  // namespace fanmill::cli
