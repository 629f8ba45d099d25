#include "batch/output/follow.h"

#include <algorithm>
#include <deque>
#include <optional>
#include <string>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "batch/output/batch_hints.h"
#include "batch/output/family_words.h"
#include "batch/output/reading_pause.h"
#include "batch/output/returned_files.h"
#include "lib/client/activity_reader.h"
#include "lib/client/await.h"
#include "lib/client/batch_follower.h"
#include "lib/client/connection.h"
#include "lib/client/details_reader.h"
#include "lib/client/outage.h"
#include "lib/client/status.h"
#include "lib/core/range_algebra.h"
#include "lib/core/status_macros.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

constexpr Duration kControllerLagMax = Seconds(2);

// Waits while the output is full, and says so.
class Pause {
 public:
  Pause(client::Cluster& cluster, uint32_t batch, const Output& output, const Watch& watch)
      : cluster_(cluster), batch_(batch), output_(output), watch_(watch) {}

  void OnTaken() { reading_.OnTaken(); }
  void OnRoom() {
    reading_.OnRoom();
    if (std::exchange(said_, false) && watch_.on_pause) watch_.on_pause("", pb::WAIT_NONE);
  }
  // After a moment, whether one more may be read.
  bool Wait() {
    if (reading_.ReadsOn()) return true;
    if (!std::exchange(said_, true)) {
      const std::string why = output_.WhyFull();
      watch_.on_pause ? watch_.on_pause(why, pb::WAIT_OTHER) : SayAbout(batch_, why);
    }
    WaitFor(watch_.wait);
    reading_.OnFull(Now(), Look());
    return reading_.ReadsOn();
  }

 private:
  std::optional<ReadingPause::Seen> Look() {
    const absl::StatusOr<pb::CommandReply> status = cluster_.Status(batch_);
    if (!status.ok() || status->batches().empty()) return std::nullopt;
    const auto [batch, phase] = client::BatchesOf(*status).front();
    const bool slots_run = std::ranges::any_of(status->members(), &pb::Member::running);
    const bool runs = !IsEnd(phase) && batch.outstanding() > 0 && slots_run;
    return ReadingPause::Seen{runs && batch.ended_through() <= output_.turn(),
                              batch.ok() + batch.failed()};
  }

  client::Cluster& cluster_;
  uint32_t batch_;
  const Output& output_;
  const Watch& watch_;
  ReadingPause reading_;
  bool said_ = false;
};

class Follower {
 public:
  Follower(client::Cluster& cluster, uint32_t batch, Output& output, const Watch& watch)
      : cluster_(cluster),
        batch_(batch),
        output_(output),
        watch_(watch),
        results_(cluster, batch,
                 {.on_still = [this](const pb::BatchProgress& status) { OnReason(status); },
                  .on_outage = std::bind_front(watch.on_outage, batch)},
                 {.is_new = watch.is_new,
                  .only_failed = watch.only_failed,
                  .from = watch.from,
                  .only_tasks = watch.only_tasks}),
        pause_(cluster, batch, output, watch) {
    if (watch.files != nullptr) watch.files->Begin(cluster, batch);
  }

  // One piece of output, one result, or a short wait for one.
  absl::Status Step(Followed& followed) {
    if (output_.Due()) return output_.Advance();
    if (!results_.reader().buffered() && ahead_.empty()) {
      if (absl::Status shown = Show(); !shown.ok()) return shown;
    }
    if (!output_.Full()) {
      pause_.OnRoom();
    } else if (!pause_.Wait()) {
      return absl::OkStatus();
    }
    if (!ahead_.empty()) return TakeFromAhead(followed);
    const bool last = watch_.no_more && watch_.no_more();  // asked before looking
    absl::StatusOr<std::optional<client::Result>> next =
        Next(last ? Duration{0} : std::exchange(wait_, watch_.wait));
    if (!next.ok()) return next.status();
    if (next->has_value())
      return HasTransfer(**next) ? ReadAhead(**std::move(next)) : OnResult(**next, followed);
    if (last && results_.caught_up() && !results_.reader().end().has_value()) {
      followed.over = true;
      return absl::OkStatus();
    }
    const absl::StatusOr<std::optional<client::BatchEnd>> end = results_.CheckEnd();
    if (!end.ok()) return end.status();
    if (end->has_value()) return OnEnd(**end, followed);
    return watch_.on_idle ? watch_.on_idle(results_.caught_up()) : absl::OkStatus();
  }

  absl::Status WriteUnfinished(const client::BatchEnd& end) {
    const bool was_stopped = has_cancelled_ || end.cancelled || end.cancelled_tasks > 0;
    if (watch_.files == nullptr || (!was_stopped && end.failed == 0)) return absl::OkStatus();
    if (end.cancelled) RETURN_IF_ERROR(watch_.files->AwaitSnapshots(batch_));
    const std::optional<RangeSet> tasks = watch_.only_failed ? failed_ : watch_.only_tasks;
    if (watch_.in_family != nullptr || (tasks && tasks->empty())) return absl::OkStatus();
    return watch_.files->WriteAndReportUnfinished(tasks ? &*tasks : nullptr, was_stopped);
  }

  std::vector<Problem> Hints() const {
    return hints_.List(cluster_, batch_, watch_.spec, watch_.name_of);
  }

  Backlog BacklogSoFar() const {
    return {behind_since_, Now(), ThreadWaits::Own().Since(waits_before_)};
  }

 private:
  absl::StatusOr<std::optional<client::Result>> Next(Duration timeout) {
    if (results_.reader().buffered()) return results_.Next(timeout);
    const std::pair before(Now(), ThreadWaits::Own());
    absl::StatusOr<std::optional<client::Result>> next = results_.Next(timeout);
    if (results_.reader().has_kept_up()) std::tie(behind_since_, waits_before_) = before;
    return next;
  }

  uint64_t PlaceOf(uint64_t task) const {
    return watch_.in_family != nullptr ? watch_.in_family->NumberOf(task) - 1 : task;
  }

  bool HasTransfer(const client::Result& result) const {
    return watch_.files != nullptr && !result.attachment.empty();
  }

  // Announces this result and the others of its page, so that their transfers overlap.
  absl::Status ReadAhead(std::optional<client::Result> next) {
    while (next.has_value()) {
      const client::Result& kept = ahead_.emplace_back(*std::move(next));
      if (HasTransfer(kept))
        RETURN_IF_ERROR(watch_.files->Foresee(output_.NumberOf(PlaceOf(kept.task)), kept));
      if (!results_.reader().buffered() || ahead_.size() == kResultsAheadMax) break;
      ASSIGN_OR_RETURN(next, results_.Next(Duration{0}));
    }
    return absl::OkStatus();
  }

  absl::Status TakeFromAhead(Followed& followed) {
    client::Result result = std::move(ahead_.front());
    ahead_.pop_front();
    return OnResult(result, followed);
  }

  absl::Status Show() {
    absl::Status shown = output_.Flush();
    if (shown.ok() && watch_.files != nullptr) ReportUsed(watch_.files->Report());
    if (!shown.ok() || !watch_.on_shown) return shown;
    const bool all = !output_.HoldsBack();
    results_.reader().MayGo(all);
    return watch_.on_shown(all ? std::optional(results_.reader().place()) : std::nullopt);
  }

  // A lasting sink keeps the outputs that -k holds back, because this process may be killed. R189
  void ReportUsed(bool has_files) {
    client::ResultReader& reader = results_.reader();
    const client::Options& options = cluster_.connection().options();
    if ((std::exchange(is_stuck_, false) && SaveHeld()) || !has_files || output_.held() == 0 ||
        options.is_temporary || options.only_reader) {
      unprinted_.clear();
      printed_ = reader.place().cursor;
      return reader.SetUsed(has_files);
    }
    if (std::exchange(has_news_, false)) unprinted_.emplace_back(highest_, reader.place().cursor);
    for (; !unprinted_.empty() && unprinted_.front().first < output_.turn();
         unprinted_.pop_front()) {
      printed_ = unprinted_.front().second;
    }
    reader.SetUsedBefore(printed_, output_.turn());
  }

  // Returns true if the held-back outputs outlast this process, so that the sink may delete them.
  bool SaveHeld() {
    if (output_.held() == 0) return true;
    const absl::StatusOr<std::string> folder = output_.SaveHeld();
    const std::string notice =
        folder.ok() ? "the sink is full; the outputs that -k holds back stay in " + *folder +
                          " until they are printed"
                    : absl::StrCat("the sink is full, and -k ", folder.status().message(),
                                   ". Free some space, or read the results without -k");
    if (notice != std::exchange(notice_, notice)) SayAbout(batch_, notice);
    return folder.ok();
  }

  // Returns true if another batch, or the task that -k awaits, may need the space of the held-back
  // outputs.
  bool IsStuck() {
    if (unprinted_.empty()) return false;
    const pb::CommandReply all = cluster_.Status().value_or(pb::CommandReply());
    for (const client::BatchStatus& each : client::BatchesOf(all)) {
      if (each.progress.batch() != batch_ && each.progress.started() && !each.ended()) return true;
    }
    RangeSet awaited;
    awaited.Add(output_.turn());
    pb::ActivityRequest request;
    request.set_batch(batch_);
    *request.mutable_tasks() = awaited.Pack();
    const absl::StatusOr<pb::ActivityReply> running = client::ReadActivity(cluster_, request);
    return running.ok() && running->tasks().empty();
  }

  void OnReason(const pb::BatchProgress& batch) {
    is_stuck_ = client::WaitKindOf(batch) == pb::WAIT_SINK_FULL && IsStuck();
    ReportWait(batch.waiting(), client::WaitKindOf(batch));
    const bool is_trouble = !output_.HoldsBack() && !batch.passing();
    if ((!watch_.on_pause || is_trouble) && reasons_.IsNew(batch)) {
      SayWaiting(batch_, watch_.reword(batch));
    }
  }

  void ReportWait(const std::string& why, pb::WaitKind kind) {
    is_still_ = kind != pb::WAIT_NONE;
    if (watch_.on_pause) watch_.on_pause(why, kind);
    if (watch_.on_wait) watch_.on_wait(kind);
  }

  absl::Status OnResult(client::Result& result, Followed& followed) {
    if (HasTransfer(result)) RETURN_IF_ERROR(watch_.files->Take(result));
    if (watch_.only_failed) failed_.Add(result.task);
    has_cancelled_ = has_cancelled_ || result.status == pb::CANCELLED;
    result.task = PlaceOf(result.task);
    if (is_still_) ReportWait("", pb::WAIT_NONE);
    has_news_ = true;
    highest_ = std::max(highest_, result.task);
    if (!result.part) pause_.OnTaken();
    if (watch_.on_result) watch_.on_result(result);
    const bool failed = !result.part && !result.ok();
    followed.failed += failed ? 1 : 0;
    // The ventilator states a cause only if it has cancelled the task by itself.
    if (failed && result.status == pb::CANCELLED && !result.err.empty())
      followed.has_skipped = true;
    if (failed && result.note != pb::STOPPED_PART && followed.failures.Wants(result)) {
      followed.failures.Add(result, output_.CommandOf(result), output_.NumberOf(result.task),
                            output_.HostOf(result));
      hints_.Add(result, output_.PayloadOf(result.task).value_or(std::nullopt));
    }
    if (result.note == pb::LEFT_PROCESSES) followed.failures.AddLeft(output_.NumberOf(result.task));
    return output_.Take(result);
  }

  // What waited for tasks that never ended is printed first, step by step.
  absl::Status OnEnd(const client::BatchEnd& end, Followed& followed) {
    if (watch_.in_family == nullptr) output_.TakeNoMore();
    if (output_.Due()) return absl::OkStatus();
    followed.missing = results_.missing();
    if (followed.missing > 0 && end.has_gaps) {
      const RangeSet swept = results_.ReadMissing().value_or(RangeSet());
      for (const auto& [first, after] : swept.ranges()) {
        for (uint64_t task = first; task < after; ++task)
          followed.swept.Add(output_.NumberOf(PlaceOf(task)));
      }
    }
    followed.ended = followed.over = true;
    followed.end = end;
    return Show();
  }

  client::Cluster& cluster_;
  uint32_t batch_;
  Output& output_;
  const Watch& watch_;
  client::BatchFollower results_;
  std::deque<client::Result> ahead_;
  client::WaitingReasons reasons_;
  bool is_still_ = false;  // as the watch was told
  Duration wait_ = watch_.first_wait;
  Pause pause_;
  BatchHints hints_;
  // For each page that is not printed yet, the highest task so far and the cursor after the page.
  std::deque<std::pair<uint64_t, uint64_t>> unprinted_;
  uint64_t printed_ = 0;  // a cursor
  uint64_t highest_ = 0;
  RangeSet failed_;  // only with Watch::only_failed
  bool has_cancelled_ = false;
  bool has_news_ = false;
  bool is_stuck_ = false;
  std::string notice_;  // the last one about saved outputs
  Instant behind_since_ = Now();
  ThreadWaits waits_before_ = ThreadWaits::Own();
};

// Adds the facts that the sink lacks. The controller learns of the last tasks after the reader, and
// the last task may be the one that halts the batch.
void AskAboutEnd(client::Cluster& cluster, uint32_t batch, Followed& followed) {
  const Instant deadline = Now() + kControllerLagMax;
  for (client::EverLonger pause;; WaitFor(pause.Next())) {
    const absl::StatusOr<pb::CommandReply> reply = cluster.Status(batch);
    if (!reply.ok() || reply->batches().empty()) return;
    followed.can_retry = true;
    const auto [progress, phase] = client::BatchesOf(*reply).front();
    followed.progress = progress;
    if (progress.has_halted() || progress.closed() || IsEnd(phase) || Now() >= deadline) return;
  }
}

void AskAboutRetries(client::Cluster& cluster, uint32_t batch, Followed& followed) {  // R190
  const auto listed = client::ListFamily(cluster, batch);
  if (!listed.ok() || listed->rbegin()->first == batch) return;
  const absl::StatusOr<client::Family> family = client::ReadFamily(cluster, batch);
  if (!family.ok()) return;
  const client::Relative& own = family->batches.at(batch);
  const RangeSet undone = Subtract(own.tasks, own.ok);
  followed.retried = RetriedText(*family, batch, undone);
  followed.can_retry = !family->Unmended(undone).empty();
}

}  // namespace

absl::StatusOr<Followed> FollowResults(client::Cluster& cluster, uint32_t batch, Output& output,
                                       const Watch& watch) {
  Followed followed;
  Follower follower(cluster, batch, output, watch);
  while (!followed.over && !(watch.stop && watch.stop())) {
    absl::Status step = follower.Step(followed);
    if (step.ok() && followed.ended) step = follower.WriteUnfinished(followed.end);
    if (!step.ok()) followed.ended = followed.over = false;
    if (absl::IsAborted(step)) {
      followed.reader_gone = true;
      return followed;
    }
    if (absl::IsCancelled(step)) return followed;
    if (!step.ok()) return step;
  }
  const bool is_whole = followed.ended && !watch.only_tasks.has_value() && !watch.only_failed;
  if (watch.files != nullptr) watch.files->End(is_whole);
  followed.backlog = follower.BacklogSoFar();
  if (followed.over) followed.hints = follower.Hints();
  return followed;
}

absl::StatusOr<Followed> Follow(client::Cluster& cluster, uint32_t batch, Output& output,
                                const Watch& watch) {
  absl::Status listens = cluster.Listen();
  if (absl::IsCancelled(listens)) return Followed();
  if (!listens.ok()) return listens;
  absl::StatusOr<Followed> followed = FollowResults(cluster, batch, output, watch);
  // The facts below cover all tasks, so they do not suit a choice of tasks.
  if (!followed.ok() || !followed->over || watch.only_tasks.has_value()) return followed;
  const client::BatchEnd& end = followed->end;
  const bool is_local = cluster.connection().options().inside != nullptr;
  if (!is_local && (end.failed > 0 || end.cancelled || followed->missing > 0))
    AskAboutEnd(cluster, batch, *followed);
  if (followed->can_retry && !followed->is_stage()) AskAboutRetries(cluster, batch, *followed);
  if (const uint32_t earlier = followed->progress.order().after_each(); earlier != 0) {
    // A batch that has succeeded may lack tasks, but it has none to retry.
    const absl::StatusOr<client::BatchStatus> status = cluster.StatusOf(earlier);
    if (status.ok() && status->phase == pb::DONE) followed->has_skipped = false;
  }
  if (std::max(followed->failed, end.failed) > kFailuresShownMax) {
    const auto causes = ReadCauses(cluster, batch, followed->progress.withdrawn());
    if (causes.has_value()) followed->failures.UseCauses(*causes, output.words());
  }
  return followed;
}

std::optional<std::vector<FailureCause>> ReadCauses(client::Cluster& cluster, uint32_t batch,
                                                    uint64_t withdrawn) {
  const absl::StatusOr<pb::BatchDetails> details =
      client::ReadDetails(cluster, batch, pb::DetailsRequest::FAILURES);
  return details.ok() ? std::optional(CausesOf(*details, withdrawn)) : std::nullopt;
}

void SayOutage(uint32_t batch, const char* server, bool silent) {
  const bool advises = silent && HasLastingCluster();
  SayAbout(batch, client::OutageText(server, silent, advises) +
                      (advises ? ". Ctrl-C stops only this command" : ""));
}

}  // namespace fanmill::cli
