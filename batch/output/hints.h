// The hints after a failed task: guesses at its cure. Every way to run prints this one list. A new
// hint is a function in hints.cc, and its row in the table there.
#ifndef FANMILL_BATCH_OUTPUT_HINTS_H_
#define FANMILL_BATCH_OUTPUT_HINTS_H_

#include <functional>
#include <string>
#include <vector>

#include "lib/client/problem.h"
#include "lib/client/result_reader.h"
#include "lib/client/worker_facts.h"
#include "lib/command/option_name.h"

namespace fanmill::cli {

struct TaskToExplain {
  const pb::Spec& spec;        // It has the user's command (WithOwnCommand).
  const std::string& payload;  // empty if it is not known
  const client::Result& result;
  client::WorkerFacts* workers = nullptr;  // null: the task has run on this machine
  OptionName name_of = AsTyped;
  // Returns true for a sent path that the spec does not name, as in a pipeline.
  std::function<bool(const std::string&)> was_sent = nullptr;
};

// Prints nothing, and calls the cluster only if a hint needs it.
std::vector<Problem> HintsFor(const TaskToExplain& task);

// Returns true if a retry would fail again, because it cannot apply the hint.
bool NeedsNewBatch(const Problem& hint);

// Returns a small copy of the result, which is enough for HintsFor.
client::Result SampleOf(const client::Result& result);

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_OUTPUT_HINTS_H_
