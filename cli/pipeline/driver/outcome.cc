#include "cli/pipeline/driver/outcome.h"

#include "absl/strings/str_cat.h"
#include "cli/output/failures.h"
#include "cli/pipeline/file/keys.h"

namespace fanmill::pipeline {

bool HasRun(const client::Result& result) {
  return result.status != pb::NOT_STARTED && result.status != pb::LOST &&
         result.status != pb::CANCELLED;
}

// A task may not have started because the sink has lost its inputs. A new run repeats failures.
Outcome FailureOf(const client::Result& result, const pb::Spec& spec, const BatchFacts& facts) {
  const bool needs_sink = facts.is_on_cluster && (spec.has_files() || spec.software().has_files());
  const bool repeats = (result.status == pb::NOT_STARTED && needs_sink) ||
                       (result.status == pb::CANCELLED && facts.is_cancel_ours) ||
                       facts.is_of_other_run;
  return {repeats ? Outcome::Kind::kRunAgain : Outcome::Kind::kTaskFailed,
          cli::FailureText(result, KeyName)};
}

Outcome OutcomeOf(const Outcome& own, const absl::Status& files, bool is_cancelling) {
  using enum Outcome::Kind;
  if (files.ok()) return own;
  Outcome outcome{kNoContact, std::string(files.message())};
  if (absl::IsInvalidArgument(files)) outcome.kind = kTaskFailed;
  if (absl::IsDataLoss(files)) outcome.kind = kRunAgain;
  // A full disk must not keep a cancel from ending.
  if (absl::IsPermissionDenied(files)) outcome.kind = is_cancelling ? kRunAgain : kDiskFailed;
  if (own.kind == kOk || outcome.stops_run()) return outcome;
  return {own.kind, absl::StrCat(own.cause, " (and ", outcome.cause, ")")};
}

}  // namespace fanmill::pipeline
