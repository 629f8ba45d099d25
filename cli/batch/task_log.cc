#include "cli/batch/task_log.h"

#include <algorithm>
#include <csignal>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "batch/options/batch_names.h"
#include "batch/output/failures.h"
#include "batch/output/follow.h"
#include "batch/output/worker_hosts.h"
#include "cli/batch/live_printer.h"
#include "cli/batch/saved_attempts.h"
#include "lib/client/await.h"
#include "lib/client/batch_end.h"
#include "lib/client/batch_follower.h"
#include "lib/client/family.h"
#include "lib/client/outage.h"
#include "lib/client/result_reader.h"
#include "lib/core/handlers.h"
#include "lib/core/status_macros.h"
#include "lib/core/task_set.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"
#include "lib/terminal/command.h"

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

  // Prints the last attempt, and returns the exit code.
  absl::StatusOr<int> Print() {
    absl::StatusOr<int> code = PrintLast();
    if (code.ok() && (std::max(last_attempt_, printer_.attempt()) > 1 || IsRetry())) {
      const uint64_t number = task_.numbers.NumberOf(position_);
      Say(absl::StrCat("to print the earlier attempts too: fanmill logs --all ", task_.batch(), ".",
                       number));
    }
    return code;
  }

  // Prints the attempts with this number, or with 0 all. Adds the numbers of all to `found`.
  absl::Status PrintAttempts(uint32_t wanted, RangeSet& found) {
    pb::OutputReply live;
    if (!task_.status.ended()) live = printer_.Peek().value_or(live);
    const bool is_running = live.state() == pb::OutputReply::RUNNING;
    const AttemptKey running{ChunkEpoch(live.chunk()), live.attempt()};
    const auto wants = [&](const SavedAttempt& attempt) {
      found.Add(attempt.key.second);
      if (wanted != 0 && wanted != attempt.key.second) return false;
      Say(attempt.heading);
      return true;
    };
    RETURN_IF_ERROR(SavedAttempts(cluster_, task_, printer_).Print([&](const SavedAttempt& each) {
      return !(is_running && each.key == running) && wants(each);
    }));
    const bool prints_live =
        is_running &&
        wants({running, AttemptHeading(task_, live.attempt(), live.host(), "running")});
    return prints_live ? PrintLast().status() : absl::OkStatus();
  }

 private:
  bool IsRetry() const { return task_.status.progress.retry_of() != 0; }

  absl::StatusOr<int> PrintLast() {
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
          if (state == pb::OutputReply::BUSY) RETURN_IF_ERROR(PrintLastSaved());
          return goes_on;
        }
      }
      WaitFor(printer_.NextPause());
    }
    if (task_.status.is_cancelled()) return OnBatchEnd(true);
    RETURN_IF_ERROR(PrintLastSaved());
    Say(absl::StrCat(task_.Text(), " is waiting; to wait for its output, add -f"));
    return kExitOk;
  }

  // Serves a task that has no live output, and no result with an output. The caller reports the
  // state of the task in any case, so only a failed write is an error.
  absl::Status PrintLastSaved() {
    SavedAttempts saved(cluster_, task_, printer_);
    std::optional<SavedAttempt> last;
    absl::Status read = saved.Print([&last](const SavedAttempt& each) {
      last = each;
      return false;
    });
    if (!last.has_value()) return absl::OkStatus();
    last_attempt_ = last->key.second;
    if (printer_.has_started()) {  // It adds only the rest of the live output.
      const AttemptKey printed{ChunkEpoch(printer_.chunk()), printer_.attempt()};
      if (last->key != printed || !last->is_whole) return absl::OkStatus();
    } else {
      Say(last->heading);
    }
    read.Update(saved.Print([&last](const SavedAttempt& each) { return each.key == last->key; }));
    if (read.ok() || absl::IsAborted(read) || absl::IsCancelled(read)) return read;
    Complain(read);
    return absl::OkStatus();
  }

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

  absl::StatusOr<int> OnTaskEnd(const client::Result& result) {
    if (result.status == pb::CANCELLED || result.status == pb::LOST) {
      RETURN_IF_ERROR(PrintLastSaved());
    } else {
      last_attempt_ = result.attempt;
    }
    if (result.ok()) return kExitOk;
    Failures failures;
    failures.Add(result, "", task_.numbers.NumberOf(position_), WorkerHosts().Of(result));
    SayAbout(task_.batch(), failures.Groups().front().text);
    return kExitTaskFailed;
  }

  absl::StatusOr<int> OnBatchEnd(bool cancelled) {
    if (!cancelled) return DamagedOutput();
    // The batch ends when its workers have saved the outputs. R292
    const absl::StatusOr<client::BatchStatus> status =
        follow_ ? client::AwaitEnd(
                      cluster_, task_.batch(),
                      {[](const pb::BatchProgress&) {}, std::bind_front(SayOutage, task_.batch())},
                      [] { return SignalSeen() != 0; })
                : cluster_.StatusOf(task_.batch());
    RETURN_IF_ERROR(PrintLastSaved());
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
  uint32_t last_attempt_ = 0;
  bool explained_ = false;  // a notice has reported that there is no live output
};

// Returns the task in each batch of its family that has its results, the oldest first. R190
absl::StatusOr<std::vector<ChosenTasks>> RunsOfTask(client::Cluster& cluster,
                                                    const ChosenTasks& task) {
  ASSIGN_OR_RETURN(const auto family, client::ListFamily(cluster, task.batch()));
  std::vector<ChosenTasks> runs;
  for (const auto& [batch, status] : family) {
    if (status.progress.results_dropped()) {
      Say(absl::StrCat("the results of batch ", batch, " were deleted"));
      continue;
    }
    ASSIGN_OR_RETURN(const TaskNumbers numbers, ReadTaskNumbers(cluster, status.progress));
    const absl::StatusOr<RangeSet> positions =
        PositionsOf(task.numbers.NumbersOf(task.positions), status.progress, numbers);
    if (positions.ok()) runs.push_back({status, numbers, *positions});
  }
  return runs;
}

absl::StatusOr<int> PrintChosenAttempts(client::Cluster& cluster, const ChosenTasks& task,
                                        const LogChoice& choice) {
  std::vector<ChosenTasks> runs = {task};
  if (choice.all) {
    ASSIGN_OR_RETURN(runs, RunsOfTask(cluster, task));
  }
  RangeSet found;
  for (const ChosenTasks& run : runs)
    RETURN_IF_ERROR(TaskLog(cluster, run, false).PrintAttempts(choice.attempt, found));
  if (choice.all && found.empty()) Say(task.Text() + " has no saved output");
  if (choice.all || found.Contains(choice.attempt)) return kExitOk;
  return absl::NotFoundError(
      absl::StrCat(task.Text(), " has no saved output of attempt ", choice.attempt,
                   found.empty() ? "" : "; the attempts with one are: " + NumbersText(found)));
}

}  // namespace

int PrintTaskLog(client::Cluster& cluster, const ChosenTasks& task, const LogChoice& choice) {
  if (task.status.progress.results_dropped() && !choice.all) {
    const pb::ReadReply reply =
        client::AskAboutResults(cluster, task.batch()).value_or(pb::ReadReply());
    const std::string by = client::ByOtherText(reply.pruned_by(), task.status.progress);
    return Complain(absl::DataLossError(
        absl::StrCat("the results of batch ", task.batch(),
                     by.empty() ? " were deleted (disk space, --keep, or fanmill prune)"
                                : " were pruned" + by)));
  }
  if (absl::Status listens = cluster.Listen(); !listens.ok()) return Complain(listens);
  const absl::StatusOr<int> code = choice.all || choice.attempt != 0
                                       ? PrintChosenAttempts(cluster, task, choice)
                                       : TaskLog(cluster, task, choice.follow).Print();
  if (absl::IsAborted(code.status())) return kExitSignalBase + SIGPIPE;  // as `results | head`
  return code.ok() ? *code : Complain(code.status());
}

}  // namespace fanmill::cli
