#include "lib/client/batch_end.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/core/count_text.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"

namespace fanmill::client {

std::string ByOtherText(const std::string& sender, const pb::BatchProgress& progress) {
  if (sender.empty() || sender == progress.owner()) return "";
  return " by " + Printable(sender, kNameBytesMax);
}

std::string CancelText(const pb::BatchProgress& progress, const std::string& when) {
  constexpr size_t kWhyBytesMax = 400;
  const bool is_halted = progress.has_halted();
  if (is_halted && progress.has_gang()) return "was stopped" + when + ", because a part has failed";
  const std::string& why = is_halted ? progress.halted().why() : progress.cancel_reason();
  return absl::StrCat(is_halted ? "was stopped by --halt"
                                : "was cancelled" + ByOtherText(progress.cancelled_by(), progress),
                      when, why.empty() ? "" : ", because ", Printable(why, kWhyBytesMax));
}

BatchStatus StatusAtEnd(const BatchEnd& end, pb::BatchProgress progress) {
  progress.set_tasks(end.ok + end.failed + end.cancelled_tasks);
  progress.set_ok(end.ok);
  progress.set_failed(end.failed);
  progress.set_cancelled_tasks(end.cancelled_tasks);
  const pb::BatchPhase phase = CountsOf(progress).failed > 0 ? pb::BATCH_FAILED : pb::DONE;
  return {std::move(progress), end.cancelled ? pb::BATCH_CANCELLED : phase};
}

Problem ExplainEnd(uint32_t batch, const BatchEnd& end, uint64_t missing,
                   const pb::BatchProgress& progress) {
  const BatchCounts counts = StatusAtEnd(end, progress).counts();
  if (const uint64_t lost = missing + (end.cancelled ? 0 : end.cancelled_tasks); lost > 0) {
    if (end.has_gaps) {
      return {"lost",
              absl::StrCat("the results of ", CountText(lost, "task"), " of batch ", batch,
                           " are missing: an earlier reader had received them, and the sink has "
                           "deleted them to make room"),
              "use the output of that reader (-k may have left some in a folder fanmill-outputs-* "
              "that it has named), or run those tasks again"};
    }
    return {"lost",
            absl::StrCat("batch ", batch, " has ended, but the results of ", lost, " of its ",
                         CountText(counts.tasks, "task"),
                         " are lost: data on the sink's disk is damaged (see the sink's log)"),
            "run those tasks again, or restore the sink's state from a backup"};
  }
  if (!end.cancelled && !IsHaltedByOption(progress)) return {};
  const std::string ended = progress.has_halted()
                                ? absl::StrCat(counts.ok, " ok, ", counts.failed, " failed")
                                : CountText(counts.ok, "task") + " done";
  return {progress.has_halted() ? "halted" : "cancelled",
          absl::StrCat("batch ", batch, " ", CancelText(progress), ": ", ended, ", ",
                       counts.cancelled, " not done")};
}

}  // namespace fanmill::client
