// The notices about a new batch: likely mistakes that are no errors. Every way to submit prints
// this one list. A new notice is a function in notices.cc, and its row in the table there.
#ifndef FANMILL_CLI_BATCH_NOTICES_H_
#define FANMILL_CLI_BATCH_NOTICES_H_

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "lib/client/problem.h"
#include "lib/client/worker_facts.h"
#include "lib/command/option_name.h"

namespace fanmill::cli {

// REQUIRES: the spec has the user's command (WithOwnCommand).
std::vector<Problem> NoticesFor(const pb::Spec& spec, client::WorkerFacts& workers,
                                OptionName name_of);

// Returns both paths of a program of the command, if the two values of PATH give different ones.
std::optional<std::pair<std::string, std::string>> FindOtherProgram(const pb::Spec& spec,
                                                                    const std::string& one,
                                                                    const std::string& other);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_BATCH_NOTICES_H_
