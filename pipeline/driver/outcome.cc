#include "pipeline/driver/outcome.h"

#include "absl/strings/str_cat.h"
#include "batch/output/failures.h"
#include "lib/transfer/file_fault.h"
#include "pipeline/file/keys.h"

namespace fanmill::pipeline {
namespace {

Outcome::Kind OutcomeKindOf(const absl::Status& error) {
  const std::optional<FileFault> fault = FaultOf(error);
  if (!fault) return Outcome::Kind::kNoContact;
  switch (*fault) {
    case FileFault::kTask:
    case FileFault::kChanged:
      return Outcome::Kind::kTaskFailed;
    case FileFault::kContent:
      return Outcome::Kind::kRunAgain;
    case FileFault::kTarget:
    case FileFault::kObject:
    case FileFault::kStore:
    case FileFault::kOutage:
      break;
  }
  return Outcome::Kind::kDiskFailed;
}

Outcome JoinOutcomes(const Outcome& own, const Outcome& files) {
  if (own.kind == Outcome::Kind::kOk || files.stops_run()) return files;
  return {own.kind, absl::StrCat(own.cause, " (and ", files.cause, ")")};
}

}  // namespace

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
  Outcome outcome{OutcomeKindOf(files), std::string(files.message())};
  // A full disk must not keep a cancel from ending.
  if (is_cancelling && outcome.kind == kDiskFailed) outcome.kind = kRunAgain;
  return JoinOutcomes(own, outcome);
}

Outcome LocalOutcomeOf(const Outcome& own, const absl::Status& files) {
  if (files.ok()) return own;
  Outcome outcome{OutcomeKindOf(files), std::string(files.message())};
  if (outcome.stops_run()) outcome.kind = Outcome::Kind::kTaskFailed;
  return JoinOutcomes(own, outcome);
}

}  // namespace fanmill::pipeline
