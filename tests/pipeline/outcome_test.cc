// The driver turns a result and the status of its files into an outcome.
#include "pipeline/driver/outcome.h"

#include <gtest/gtest.h>

#include "lib/transfer/file_fault.h"

namespace fanmill::pipeline {
namespace {

using enum Outcome::Kind;

TEST(FailureOf, RepeatsOnlyWhatTheTaskHasNotCaused) {
  const struct {
    const char* story;
    pb::Status status;
    bool has_files;
    BatchFacts facts;
    Outcome::Kind kind;
  } rows[] = {
      {"an exit code", pb::FAILED, true, {.is_on_cluster = true}, kTaskFailed},
      {"an exit code during a cancel", pb::FAILED, true, {.is_cancel_ours = true}, kTaskFailed},
      {"a failure of an earlier run", pb::FAILED, true, {.is_of_other_run = true}, kRunAgain},
      {"inputs that the sink may have lost",
       pb::NOT_STARTED,
       true,
       {.is_on_cluster = true},
       kRunAgain},
      {"no start without files", pb::NOT_STARTED, false, {.is_on_cluster = true}, kTaskFailed},
      {"no start on this machine", pb::NOT_STARTED, true, {}, kTaskFailed},
      {"the driver's cancel", pb::CANCELLED, true, {.is_cancel_ours = true}, kRunAgain},
      {"the user's cancel", pb::CANCELLED, true, {.is_on_cluster = true}, kTaskFailed},
      {"too many lost workers", pb::LOST, true, {.is_on_cluster = true}, kTaskFailed},
  };
  for (const auto& row : rows) {
    client::Result result;
    result.status = row.status;
    pb::Spec spec;
    if (row.has_files) spec.mutable_files()->set_scratch(true);
    EXPECT_EQ(FailureOf(result, spec, row.facts).kind, row.kind) << row.story;
  }
}

TEST(OutcomeOf, KeepsTheFailureOfAScriptUnlessTheRunHasToStop) {
  const struct {
    absl::Status files;
    bool is_cancelling;
    Outcome::Kind after_success;
    Outcome::Kind after_failure;
  } rows[] = {
      {absl::OkStatus(), false, kOk, kTaskFailed},
      {FileError(FileFault::kChanged, "why"), false, kTaskFailed, kTaskFailed},
      {absl::InvalidArgumentError("why"), false, kTaskFailed, kTaskFailed},
      {absl::DataLossError("why"), false, kRunAgain, kTaskFailed},
      {FileError(FileFault::kTarget, "why"), false, kDiskFailed, kDiskFailed},
      {FileError(FileFault::kTarget, "why"), true, kRunAgain, kTaskFailed},
      {FileError(FileFault::kObject, "why"), false, kDiskFailed, kDiskFailed},
      {FileError(FileFault::kStore, "why"), false, kDiskFailed, kDiskFailed},
      {FileError(FileFault::kOutage, "why"), false, kDiskFailed, kDiskFailed},
      {absl::UnavailableError("why"), true, kNoContact, kNoContact},
      {absl::CancelledError("why"), false, kNoContact, kNoContact},
  };
  for (const auto& row : rows) {
    const absl::Status& files = row.files;
    EXPECT_FALSE(LocalOutcomeOf({kOk}, files).stops_run()) << files;
    EXPECT_EQ(OutcomeOf({kOk}, files, row.is_cancelling).kind, row.after_success) << files;
    EXPECT_EQ(OutcomeOf({kTaskFailed}, files, row.is_cancelling).kind, row.after_failure) << files;
  }
  EXPECT_EQ(OutcomeOf({kTaskFailed, "one"}, absl::DataLossError("two"), false).cause,
            "one (and two)");
}

}  // namespace
}  // namespace fanmill::pipeline
