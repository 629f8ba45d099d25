#include "cli/batch/task_log.h"

#include <algorithm>
#include <csignal>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cli/base/command.h"
#include "cli/base/stdout.h"
#include "cli/output/failures.h"
#include "cli/output/follow.h"
#include "cli/output/text_printer.h"
#include "cli/output/worker_hosts.h"
#include "lib/client/await.h"
#include "lib/client/batch_follower.h"
#include "lib/client/connection.h"
#include "lib/client/outage.h"
#include "lib/core/handlers.h"
#include "lib/core/printable.h"
#include "lib/journal/crc32c.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"

namespace fanmill::cli {
namespace {

constexpr Duration kStoredWait = Millis(100);
constexpr Duration kBusyPatience = Seconds(3);
// A task that starts or ends just now is neither at its worker nor at the sink.
constexpr int kLooksWithoutFollow = 3;

// The start of a stream, by its size and checksum.
struct StreamStart {
  uint64_t size = 0;
  uint32_t checksum = 0;

  void Add(std::string_view bytes) {
    size += bytes.size();
    checksum = Crc32c(bytes, checksum);
  }
  friend bool operator==(const StreamStart&, const StreamStart&) = default;
};

// Removes from a stored stream the bytes that were printed while the task ran. It compares
// checksums, because the sink names the attempt only after the last part of its output.
class PrintedStream {
 public:
  uint64_t size() const { return live_.size; }
  void AddLive(std::string_view bytes) { live_.Add(bytes); }

  // Returns false if the stored stream turns out to have another start.
  bool Trim(std::string& stored, bool is_last) {
    const size_t overlap = std::min<uint64_t>(stored.size(), live_.size - stored_.size);
    stored_.Add(std::string_view(stored).substr(0, overlap));
    stored.erase(0, overlap);
    return stored_ == live_ || (stored_.size < live_.size && !is_last);
  }

 private:
  StreamStart live_;
  StreamStart stored_;
};

class TaskLog {
 public:
  TaskLog(client::Cluster& cluster, const ChosenTasks& task, bool follow)
      : cluster_(cluster),
        task_(task),
        position_(task.positions.ranges().begin()->first),
        follow_(follow),
        printer_(words_, false),
        outage_("the ventilator", std::bind_front(SayOutage, task.batch())) {
    const std::string& handler = task.status.progress.handler();
    words_.is_tool = !handler.empty() && IsTool(handler);
    ReadStoredFromStart();
  }

  // Returns the exit code.
  absl::StatusOr<int> Print() {
    if (follow_) cluster_.SetPatience(client::kRetryPatience);
    for (int looks = 0; follow_ || looks < kLooksWithoutFollow;) {
      const absl::StatusOr<pb::OutputReply> live = AskWorker();
      const pb::OutputReply::State state = live.ok() ? live->state() : pb::OutputReply::NOT_RUNNING;
      if (!live.ok() && !absl::IsUnavailable(live.status())) return live.status();
      if (state == pb::OutputReply::RUNNING) {
        if (absl::Status printed = PrintLive(*live); !printed.ok()) return printed;
        if (live->more()) continue;
        if (!follow_) return kExitOk;
      } else {
        const absl::StatusOr<std::optional<int>> code = PrintStored();
        if (!code.ok()) return code.status();
        if (code->has_value()) return **code;
        if (!live.ok() && !follow_) return live.status();
        if (state == pb::OutputReply::NOT_RUNNING) {
          ++looks;
          live_at_ = Now();
        } else if (absl::Status goes_on = OnNoLiveOutput(state); !goes_on.ok()) {
          return goes_on;
        }
      }
      WaitFor(pause_.Next());
    }
    if (task_.status.is_cancelled()) return OnBatchEnd(true);
    Say(absl::StrCat(task_.Text(), " is waiting; to wait for its output, add -f"));
    return kExitOk;
  }

 private:
  absl::StatusOr<pb::OutputReply> AskWorker() {
    if (task_.status.ended()) return pb::OutputReply();
    pb::Envelope envelope;
    pb::OutputRequest& request = *envelope.mutable_output_request();
    // After a silence, the late reply to the same request is as good as a new one.
    if (asked_ == 0) asked_ = cluster_.connection().NextRequest();
    request.set_request(asked_);
    request.set_batch(task_.batch());
    request.set_task(position_);
    request.set_chunk(chunk_);
    request.set_stdout_offset(out_.size());
    request.set_stderr_offset(err_.size());
    absl::StatusOr<pb::Envelope> reply =
        cluster_.connection().Ask(Channel::kIntake, envelope, &pb::Envelope::output_reply, asked_);
    if (follow_ && absl::IsUnavailable(reply.status())) outage_.OnSilence(Now());
    if (!reply.ok()) return reply.status();
    outage_.OnAnswer();
    asked_ = 0;
    return std::move(*reply->mutable_output_reply());
  }

  absl::Status PrintLive(const pb::OutputReply& live) {
    if (chunk_ != 0 && chunk_ != live.chunk()) {
      Say(absl::StrCat(task_.Text(), " has started again (attempt ", live.attempt(), " on ",
                       Printable(live.host(), kTypedBytesShown), ")"));
      out_ = err_ = {};
    }
    chunk_ = live.chunk();
    live_at_ = Now();
    for (const bool is_stderr : {false, true}) {
      client::Result piece;
      piece.part = true;
      piece.is_stderr = is_stderr;
      piece.text = is_stderr ? live.stderr_bytes() : live.stdout_bytes();
      if (piece.text.empty()) continue;
      pause_ = {};
      (is_stderr ? err_ : out_).AddLive(piece.text);
      if (absl::Status printed = printer_.Take(piece, nullptr); !printed.ok()) return printed;
    }
    return FlushStdout();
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
      client::Result rest = result;
      if (HasOutput(result) && !TrimPrinted(rest)) {
        Say(task_.Text() + " has ended with another output than the one above; it follows");
        out_ = err_ = {};
        ReadStoredFromStart();
        continue;
      }
      absl::Status printed = printer_.Take(rest, nullptr);
      printed.Update(FlushStdout());
      if (!printed.ok()) return printed;
      if (!result.part) return OnTaskEnd(result);
    }
  }

  void ReadStoredFromStart() {
    const client::WaitObserver observer = {
        .on_still = [this](const pb::BatchProgress& batch) { OnStill(batch); },
        .on_outage = std::bind_front(SayOutage, task_.batch())};
    stored_.emplace(cluster_, task_.batch(), observer, client::FollowOptions{.is_new = follow_});
    stored_->reader().OnlyTasks(task_.positions);
  }

  static bool HasOutput(const client::Result& result) {
    return result.status != pb::CANCELLED && result.status != pb::LOST &&
           result.status != pb::NOT_STARTED;
  }

  bool TrimPrinted(client::Result& result) {
    if (result.part) return (result.is_stderr ? err_ : out_).Trim(result.text, false);
    return out_.Trim(result.out, true) && err_.Trim(result.err, true);
  }

  void OnStill(const pb::BatchProgress& batch) {
    if (!follow_ || chunk_ != 0 || explained_) return;
    const std::string why = batch.waiting().empty() ? "" : ": " + batch.waiting();
    const std::string text = absl::StrCat(task_.Text(), " has not started yet", why);
    if (why.empty() ? reasons_.IsNew(text) : reasons_.IsNew(batch)) SayWaiting(0, text);
  }

  int OnTaskEnd(const client::Result& result) {
    if (result.dropped > 0) {
      Say(absl::StrCat(task_.Text(), ": ", result.dropped, " bytes of its output were dropped: ",
                       "the output limit was exceeded, or the disk is full"));
    }
    if (result.ok()) return kExitOk;
    Failures failures;
    failures.Add(result, "", task_.numbers.NumberOf(position_), WorkerHosts().Of(result));
    SayAbout(task_.batch(), failures.Groups().front().text);
    return kExitTaskFailed;
  }

  int OnBatchEnd(bool cancelled) {
    if (!cancelled) return Complain(DamagedOutput());
    const absl::StatusOr<client::BatchStatus> status = cluster_.StatusOf(task_.batch());
    const std::string why = status.ok() ? status->progress.cancel_reason() : "";
    SayWaiting(0, absl::StrCat("batch ", task_.batch(), " was cancelled before ", task_.Text(),
                               " ended", why.empty() ? "" : ", because ", why));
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
  TaskWords words_;
  TextPrinter printer_;
  client::Outage outage_;
  client::EverLonger pause_;
  client::WaitingReasons reasons_;
  std::optional<client::BatchFollower> stored_;
  uint64_t asked_ = 0;       // the request that has no reply yet; 0: none
  uint64_t chunk_ = 0;       // identifies the attempt whose output was printed; 0: none
  Instant live_at_ = Now();  // the last time at which the ventilator was not BUSY
  PrintedStream out_;
  PrintedStream err_;
  bool explained_ = false;  // a notice has reported that there is no live output
};

}  // namespace

int PrintTaskLog(client::Cluster& cluster, const ChosenTasks& task, bool follow) {
  if (task.status.progress.results_dropped()) {
    return Complain(absl::DataLossError(absl::StrCat(
        "the results of batch ", task.batch(), " were deleted (disk space, or fanmill prune)")));
  }
  if (absl::Status listens = cluster.Listen(); !listens.ok()) return Complain(listens);
  const absl::StatusOr<int> code = TaskLog(cluster, task, follow).Print();
  if (absl::IsAborted(code.status())) return kExitSignalBase + SIGPIPE;  // as `results | head`
  return code.ok() ? *code : Complain(code.status());
}

}  // namespace fanmill::cli
