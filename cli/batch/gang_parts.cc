#include "cli/batch/gang_parts.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "batch/output/failures.h"
#include "batch/output/worker_hosts.h"
#include "lib/core/gang.h"
#include "lib/core/status_macros.h"
#include "lib/details/error_line.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

// The stderr of a part that has not run is Fanmill's own text, and so is the line about a stop.
bool HasOwnOutput(const client::Result& result) {
  if (result.part) return true;
  if (result.status == pb::NOT_STARTED || result.status == pb::LOST ||
      result.status == pb::CANCELLED) {
    return false;
  }
  return !result.out.empty() || result.dropped > 0 ||
         (!result.err.empty() && result.err != absl::StrCat(kStoppedPartLine, "\n"));
}

// The part's output stands right above this text. So a quote of Fanmill's own long message helps as
// little as one of the dashes that end a message of Open MPI.
std::string WhyPartFailed(client::Result result) {
  const std::string_view line = LastErrorLine(result.err);
  if (result.status == pb::FAILED &&
      (line.starts_with("fanmill: ") || std::ranges::none_of(line, absl::ascii_isalnum))) {
    result.err.clear();
    result.error_line.clear();
  }
  return FailureText(result);
}

}  // namespace

absl::Status GangParts::Add(const client::Result& result) {
  if (!result.part) {
    hosts_[result.task] = WorkerHosts().Of(result);
    if (result.ok()) {
      ++ok_;
    } else if (result.note != pb::STOPPED_PART && result.status != pb::CANCELLED) {
      if (!first_failure_.has_value()) first_failure_ = result;
      const bool is_silent =
          result.status == pb::LOST && absl::StartsWith(result.err, kSilentPartCause);
      failure_lines_.push_back(absl::StrCat(NameOf(result.task), " failed: ", WhyPartFailed(result),
                                            is_silent ? ". The part may still run there" : ""));
    }
  }
  return result.task == 0 ? absl::OkStatus() : kept_.Take(result, nullptr);
}

absl::Status GangParts::PrintOutputs() {
  kept_.TakeNoMore();
  while (kept_.Due()) RETURN_IF_ERROR(kept_.Advance());
  return Flush(false);
}

absl::Status GangParts::Take(const client::Result& result, const std::string* payload) {
  if (headed_ != result.task) {
    if (!HasOwnOutput(result)) return absl::OkStatus();
    headed_ = result.task;
    RETURN_IF_ERROR(Flush(false));
    Say("the output of " + NameOf(result.task) + ":");
  }
  RETURN_IF_ERROR(printer_.Take(result, payload));
  if (!result.part && result.dropped > 0) Say(DroppedText(NameOf(result.task), result.dropped));
  return absl::OkStatus();
}

void GangParts::PrintFailures() const {
  for (const std::string& line : failure_lines_) Say(line);
}

std::optional<client::Result> GangParts::End() const {
  return ok_ == parts_ ? client::Result() : first_failure_;
}

std::string GangParts::NameOf(uint64_t part) const {
  const auto host = hosts_.find(part);
  const bool is_known = host != hosts_.end() && !host->second.empty();
  return absl::StrCat("part ", part, is_known ? " on " + host->second : "");
}

}  // namespace fanmill::cli
