// The words and the exit code at the end of a followed batch.
#include <algorithm>
#include <cstdio>
#include <string>

#include "absl/strings/str_cat.h"
#include "batch/output/follow.h"
#include "batch/output/hints.h"
#include "lib/client/batch_end.h"
#include "lib/client/status.h"
#include "lib/core/count_text.h"
#include "lib/terminal/command.h"
#include "lib/terminal/progress.h"

namespace fanmill::cli {
namespace {

void SayHowToRetry(uint32_t batch, const BatchCounts& counts, const Followed& followed) {
  if (followed.progress.has_gang())
    return Advise(absl::StrCat("to run all parts again: fanmill retry ", batch));
  const uint32_t earlier = followed.progress.order().after_each();
  if (followed.has_skipped && earlier != 0) {  // `retry` would refuse before that.
    Advise(absl::StrCat("to run the cancelled tasks, retry those of batch ", earlier,
                        " first, then: fanmill retry ", batch));
    return;
  }
  const char* failed = counts.failed == 1 ? "the failed task" : "the failed tasks";
  if (followed.is_stage()) {
    Advise(absl::StrCat("this batch is a stage of a pipeline; to run ", failed,
                        " again: fanmill pipeline submit"));
    return;
  }
  Advise(counts.cancelled == 0
             ? absl::StrCat("to run ", failed, " again: fanmill retry ", batch)
             : absl::StrCat("to run ", failed, " and the rest: fanmill retry --cancelled ", batch));
}

}  // namespace

void SayFailures(const Failures& failures) {
  for (const FailureGroup& group : failures.Groups()) {
    Say("  " + group.text);
    // Nothing before them: whoever copies the line has the command.
    for (const std::string& command : group.commands) {
      std::fprintf(stderr, "    %s\n", command.c_str());
    }
  }
}

void SayIncidents(const pb::BatchProgress& batch) {
  for (const std::string& host : batch.set_aside()) SayWaiting(batch.batch(), host);
  if (!batch.late_copies().empty()) SayWaiting(batch.batch(), batch.late_copies());
}

int Conclude(uint32_t batch, const Followed& followed) {
  const client::BatchStatus status = client::StatusAtEnd(followed.end, followed.progress);
  const BatchCounts counts = status.counts();
  const Problem problem =
      client::ExplainEnd(batch, followed.end, followed.missing, followed.progress);
  if (problem.cause == "lost") {
    std::string retry;
    for (const auto& [first, after] : followed.swept.ranges()) {
      absl::StrAppend(&retry, retry.empty() ? absl::StrCat(": fanmill retry ", batch, ".") : ",",
                      first, after - first > 1 ? absl::StrCat("-", after - 1) : "");
    }
    SayAbout(0, problem.text,
             followed.is_stage()
                 ? "to run the tasks that its pipeline still needs: fanmill pipeline submit"
                 : problem.advice + retry);
    return kExitUnable;
  }
  const bool is_failed_gang =
      followed.progress.has_gang() && status.verdict() == client::Verdict::kFailed;
  if (is_failed_gang) {
    SayAbout(batch, "a part has failed, which stops all others");
    SayFailures(followed.failures);
  } else if (counts.failed > 0 && !followed.progress.has_gang()) {
    SayAbout(batch,
             absl::StrCat(counts.failed, " of ", CountText(counts.tasks, "task"), " failed"));
    SayFailures(followed.failures);
    const uint64_t more = counts.failed - std::min(counts.failed, followed.failures.shown());
    if (followed.deleted && more == counts.failed) {
      Say("  it is not known which ones, because the results of the batch were deleted");
    } else if (followed.deleted || !HasLastingCluster()) {
      if (more > 0) Say(absl::StrCat("  and ", more, " more"));
    } else if (more > 0 || counts.failed > kFailuresShownMax) {
      Say(absl::StrCat("  ", more > 0 ? absl::StrCat("and ", more, " more; ") : "",
                       "to see all of them: fanmill results ", batch, " --json"));
    }
  }
  if (const std::string left = followed.failures.LeftText(); !left.empty()) Say(left);
  for (const Problem& hint : followed.hints) Say(hint.text);
  // As in `fanmill run`, only a terminal shows a halt that is a success.
  const bool is_success = status.verdict() == client::Verdict::kSucceeded;
  if (!problem.cause.empty() && !is_failed_gang && (!is_success || CanRedraw())) Say(problem.text);
  if (is_success) return kExitOk;
  if (!followed.retried.empty()) {
    Say(followed.retried);
    Advise(
        absl::StrCat("to print the latest result of each task: fanmill results --latest ", batch));
  }
  if (counts.failed > 0 && followed.can_retry &&
      std::ranges::none_of(followed.hints, NeedsNewBatch))
    SayHowToRetry(batch, counts, followed);
  return ExitCodeOfBatch(status.verdict());
}

int ExitCodeOfBatch(client::Verdict verdict) {
  switch (verdict) {
    case client::Verdict::kUnfinished:
      return kExitTimedOut;
    case client::Verdict::kSucceeded:
      return kExitOk;
    case client::Verdict::kFailed:
      return kExitTaskFailed;
    case client::Verdict::kStopped:
      return kExitCancelled;
  }
  return kExitUnable;
}

}  // namespace fanmill::cli
