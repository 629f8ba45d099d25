#include "lib/client/batch_end.h"

#include <algorithm>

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
  const std::string& why = is_halted ? progress.halted().why() : progress.cancel_reason();
  return absl::StrCat(is_halted ? "was stopped by --halt"
                                : "was cancelled" + ByOtherText(progress.cancelled_by(), progress),
                      when, why.empty() ? "" : ", because ", Printable(why, kWhyBytesMax));
}

Problem ExplainEnd(uint32_t batch, const BatchEnd& end, uint64_t missing,
                   const pb::BatchProgress& progress) {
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
                         CountText(end.ok + end.failed + end.cancelled_tasks, "task"),
                         " are lost: data on the sink's disk is damaged (see the sink's log)"),
            "run those tasks again, or restore the sink's state from a backup"};
  }
  if (!end.cancelled && !progress.has_halted()) return {};
  const std::string ended = progress.has_halted()
                                ? absl::StrCat(end.ok, " ok, ", end.failed, " failed")
                                : CountText(end.ok, "task") + " done";
  return {progress.has_halted() ? "halted" : "cancelled",
          absl::StrCat("batch ", batch, " ", CancelText(progress), ": ", ended, ", ",
                       end.cancelled_tasks, " not done")};
}

}  // namespace fanmill::client
