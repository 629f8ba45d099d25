// Outcome: what the end of a task means for its pipeline. These functions have no state.
#ifndef FANMILL_PIPELINE_DRIVER_OUTCOME_H_
#define FANMILL_PIPELINE_DRIVER_OUTCOME_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "lib/client/result_reader.h"

namespace fanmill::pipeline {

struct Outcome {
  enum class Kind : uint8_t {
    kOk,
    kTaskFailed,
    kRunAgain,    // The cluster has lost the task or its files, or the run has stopped it.
    kDiskFailed,  // The run stops, and the result waits for the next driver.
    kNoContact,   // The cluster is silent, or the driver is leaving. The result waits too.
  };

  bool stops_run() const { return kind == Kind::kDiskFailed || kind == Kind::kNoContact; }

  Kind kind = Kind::kRunAgain;
  std::string cause = {};
};

// The facts about a batch that change the meaning of a failure.
struct BatchFacts {
  bool is_on_cluster = false;
  bool is_cancel_ours = false;   // This driver has cancelled it, or an earlier one may have.
  bool is_of_other_run = false;  // A new run has adopted it.
};

// Returns true if the task's script has run and ended by itself, or by its own limits.
bool HasRun(const client::Result& result);

// REQUIRES: the result is no success.
Outcome FailureOf(const client::Result& result, const pb::Spec& spec, const BatchFacts& facts);

// Returns the outcome of a task whose files were checked and written with the status `files`.
// `own` is the outcome of its script.
Outcome OutcomeOf(const Outcome& own, const absl::Status& files, bool is_cancelling);
// On this machine, no result can wait for the next driver. The task fails instead, and the reader
// goes on with the tasks that still run.
Outcome LocalOutcomeOf(const Outcome& own, const absl::Status& files);

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_DRIVER_OUTCOME_H_
