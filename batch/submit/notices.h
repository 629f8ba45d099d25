// The notices about a new batch: likely mistakes that are no errors. Every way to submit prints
// this one list. A new notice is a function in notices.cc, and its row in the table there.
#ifndef FANMILL_BATCH_SUBMIT_NOTICES_H_
#define FANMILL_BATCH_SUBMIT_NOTICES_H_

#include <vector>

#include "lib/client/problem.h"
#include "lib/client/worker_facts.h"
#include "lib/command/option_name.h"

namespace fanmill::cli {

// REQUIRES: the spec has the user's command (WithOwnCommand).
std::vector<Problem> NoticesFor(const pb::Spec& spec, client::WorkerFacts& workers,
                                OptionName name_of);

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_SUBMIT_NOTICES_H_
