#include "lib/client/batch_follower.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/client/await.h"
#include "lib/core/range_algebra.h"
#include "lib/os/clock.h"

namespace fanmill::client {
namespace {

constexpr Duration kStillAfterMax = Seconds(30);

absl::Status Lost(const BatchStatus& batch, absl::string_view why) {
  return absl::DataLossError(absl::StrCat("batch ", batch.progress.batch(), " has ended (",
                                          std::string(PhaseName(batch.phase)), "), but ", why));
}

// Returns an error if the controller knows of another end than a cancel.
absl::Status LostBySink(const absl::StatusOr<BatchStatus>& batch, absl::string_view why) {
  if (!batch.ok() || !batch->ended() || batch->is_cancelled()) return absl::OkStatus();
  return Lost(*batch, why);
}

}  // namespace

BatchFollower::BatchFollower(Cluster& cluster, uint32_t batch, WaitObserver observer,
                             FollowOptions options)
    : cluster_(cluster),
      batch_(batch),
      observer_(std::move(observer)),
      options_(std::move(options)),
      reader_(cluster, batch, options_.from),
      outage_("the sink", observer_.on_outage),
      expects_sink_(options_.is_new),
      moved_(Now()) {
  if (options_.only_failed) reader_.OnlyFailed();
  if (unread_.has_value()) reader_.OnlyTasks(*unread_);
}

absl::StatusOr<std::optional<Result>> BatchFollower::Next(Duration timeout) {
  if (expects_sink_) cluster_.SetPatience(kRetryPatience);
  if (unread_.has_value()) {
    if (!reader_.buffered()) SkipSucceeded();
    if (unread_->empty()) return std::nullopt;
  }
  absl::StatusOr<std::optional<Result>> next = reader_.Next(timeout);
  reply_ = next.status();
  if (absl::IsUnavailable(reply_)) {
    if (absl::Status waits = OnSilence(); !waits.ok()) return waits;
    return std::nullopt;
  }
  if (!reply_.ok() && !absl::IsNotFound(reply_)) return reply_;
  expects_sink_ = true;
  outage_.OnAnswer();
  if (!next.ok()) return std::nullopt;
  if (const std::optional<Result>& result = *next; result.has_value()) OnResult(*result);
  return next;
}

absl::StatusOr<std::optional<BatchEnd>> BatchFollower::CheckEnd() {
  if (unread_.has_value() && unread_->empty()) end_ = EndOfChosen(false);
  BeginRun(run_.second);
  if (has_repeated_) {  // R110: The sink misses this if it has restarted again after the loss.
    return absl::DataLossError(absl::StrCat(
        "the sink has lost results of batch ", batch_,
        " that were already read, and their tasks ran again; read the results from the start"));
  }
  if (end_.has_value() || !caught_up()) return end_;
  if (absl::IsNotFound(reply_)) {
    absl::Status exists = OnUnknownToSink();
    // The batch may have started and ended since the read. The sink then knows it by now.
    if (absl::IsDataLoss(exists) && !std::exchange(seemed_lost_, true)) return std::nullopt;
    if (!exists.ok()) return exists;
  }
  const std::optional<BatchEnd> end = reader_.end().has_value() ? reader_.end() : OnStill();
  if (end.has_value() && end->cancelled) {  // a sink that lost a batch reports it as cancelled
    absl::Status lost =
        LostBySink(cluster_.StatusOf(batch_), "the sink has lost its results; see the sink's log");
    if (!lost.ok()) return lost;
  }
  if (!end.has_value() || !unread_.has_value()) return end_ = end;
  SkipSucceeded();
  return end_ = EndOfChosen(end->cancelled);
}

uint64_t BatchFollower::missing() const {
  const BatchEnd end = (unread_.has_value() ? end_ : reader_.end()).value_or(BatchEnd());
  const uint64_t ended = options_.only_failed ? end.failed : end.ok + end.failed;
  return ended - std::min(ended, intact_.size() + run_.second - run_.first);
}

absl::StatusOr<RangeSet> BatchFollower::ReadMissing() {
  const std::optional<RangeSet>& only = options_.only_tasks;
  const absl::StatusOr<TaskEnds> ends = ReadEnds(cluster_, batch_, only ? &*only : nullptr);
  if (!ends.ok()) return ends.status();
  RangeSet ended = options_.only_failed ? ends->failed : Unite(ends->ok, ends->failed);
  if (run_.first < run_.second) ended.Remove(run_.first, run_.second);
  return Subtract(ended, intact_);
}

absl::Status BatchFollower::OnSilence() {
  if (cluster_.ShutdownHeard()) {
    if (!last_.has_value()) AskController();
    return ShutDownMeanwhile(batch_, last_, "results");
  }
  if (!expects_sink_) return reply_;
  outage_.OnSilence(Now());
  return absl::OkStatus();
}

void BatchFollower::OnResult(const Result& result) {
  moved_ = Now();
  ask_after_ = kStillAfter;
  reported_end_.reset();
  if (result.part && result.status == pb::LOST) torn_ = result.task;
  if (result.part) return;
  if (torn_ != result.task) {
    if (result.task != run_.second) BeginRun(result.task);
    ++run_.second;
  }
  if (!result.ok()) ++failed_;
  if (unread_.has_value()) unread_->Remove(result.task);
}

void BatchFollower::BeginRun(uint64_t task) {
  const uint64_t expected = intact_.size() + run_.second - run_.first;
  if (run_.first < run_.second) intact_.Add(run_.first, run_.second);
  has_repeated_ |= intact_.size() < expected;
  run_ = {task, task};
}

// The sink does not know a batch that has not started, or whose results it has deleted or lost.
// The controller knows which case it is.
absl::Status BatchFollower::OnUnknownToSink() {
  const absl::StatusOr<BatchStatus> status = cluster_.StatusOf(batch_);
  if (status.ok() && status->progress.only_phase()) return Lost(*status, reply_.message());
  if (status.ok() && !status->ended() && reader_.is_released()) return reply_;
  if (status.ok()) return LostBySink(status, reply_.message());
  const bool is_too_new =
      absl::IsNotFound(status.status()) && options_.is_new && Now() - moved_ < kNewBatchDelayMax;
  if (is_too_new || absl::IsUnavailable(status.status())) return absl::OkStatus();
  return StatusOfNew(cluster_, batch_).status();  // It tells a lost batch from a wrong number.
}

// Asks the controller why no results arrive: at growing intervals, but at once during a shutdown.
// Returns the end of a batch that only the controller has closed, because a server has lost it.
std::optional<BatchEnd> BatchFollower::OnStill() {
  if (reported_end_.has_value()) return reported_end_;
  if (Now() - moved_ >= ask_after_ || cluster_.ShutdownHeard()) {
    ask_after_ = std::min(ask_after_ * 2, kStillAfterMax);
    AskController();
  }
  return std::nullopt;
}

void BatchFollower::AskController() {
  const absl::StatusOr<BatchStatus> status = StatusOfNew(cluster_, batch_);
  if (!status.ok()) return;  // results arrive without the controller
  const pb::BatchProgress& batch = last_.emplace(*status).progress;
  if (status->ended()) reported_end_ = EndOf(*status);
  const bool submitter_pauses = batch.passing() && batch.ok() + batch.failed() >= batch.tasks();
  if (!submitter_pauses) observer_.on_still(batch);
}

// A reader of failed tasks gets no result for a chosen task that has succeeded.
void BatchFollower::SkipSucceeded() {
  if (!options_.only_failed || !unread_.has_value() || unread_->empty()) return;
  const absl::StatusOr<TaskEnds> ends = ReadEnds(cluster_, batch_, &*unread_);
  if (!ends.ok()) return;  // the next read has the same error
  for (const auto& [begin, end] : ends->ok.ranges()) unread_->Remove(begin, end);
}

BatchEnd BatchFollower::EndOfChosen(bool cancelled) const {
  const uint64_t left = unread_.has_value() ? unread_->size() : 0;
  const uint64_t chosen = options_.only_tasks.has_value() ? options_.only_tasks->size() : 0;
  return {cancelled && left > 0, chosen - left - failed_, failed_, left,
          reader_.end().value_or(BatchEnd()).has_gaps};
}

}  // namespace fanmill::client
