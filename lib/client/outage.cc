#include "lib/client/outage.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/core/count_text.h"

namespace fanmill::client {

void Outage::OnAnswer() {
  since_.reset();
  if (std::exchange(reported_, false)) report_(server_, false);
}

void Outage::OnSilence(Instant now) {
  if (!since_.has_value()) since_ = now;
  if (now >= *since_ + kReportAfter && !std::exchange(reported_, true)) report_(server_, true);
}

std::string OutageText(const char* server, bool silent, bool advises) {
  return silent ? absl::StrCat("no reply from ", server, "; retrying until it replies",
                               advises ? ". To find the cause: fanmill doctor" : "")
                : absl::StrCat(server, " replies again");
}

absl::Status ShutDownMeanwhile(uint32_t batch, const std::optional<BatchStatus>& last,
                               const char* again) {
  const std::string go_on = absl::StrCat(
      "start the cluster again with the same --state, then run: fanmill ", again, " ", batch);
  if (!last.has_value()) {
    return absl::FailedPreconditionError(
        absl::StrCat("the cluster was shut down before it reported whether batch ", batch,
                     " had ended. To find out, ", go_on));
  }
  const BatchCounts counts = last->counts();
  const std::string tasks = absl::StrCat(counts.ok, " of ", CountText(counts.tasks, "task"),
                                         " succeeded, ", counts.failed, " failed");
  const std::string phase(PhaseName(last->phase));
  if (last->ended()) {
    return absl::FailedPreconditionError(absl::StrCat(
        "the cluster was shut down before all results of batch ", batch,
        " were read. The batch has ended (", phase, "): ", tasks, ". To see the results, ", go_on));
  }
  return absl::FailedPreconditionError(absl::StrCat(
      "the cluster was shut down before batch ", batch, " ended. Its last known state is ", phase,
      ": ", tasks, ". To continue the batch, ", go_on));
}

}  // namespace fanmill::client
