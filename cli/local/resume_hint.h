// The last message of a run that did not succeed: how to resume it.
#ifndef FANMILL_CLI_LOCAL_RESUME_HINT_H_
#define FANMILL_CLI_LOCAL_RESUME_HINT_H_

#include <cstdint>
#include <string>

#include "cli/local/run_order.h"

namespace fanmill::cli {

// Whether -a names what only the shell that started the run had, as <( ) does.
bool IsPassedList(const std::string& file);
// Whether the shell that started this process passed it, too.
bool HasPassedList(const std::string& file);

// Returns true if the run has --pipe-part, and its file may have other bytes than at the start.
bool HasChangedPartFile(const BatchOptions& options, const RunFacts& facts);

// "fanmill continue 17", with the options that lead to the state directory of `order`.
std::string ContinueCommand(const RunOrder& order, uint64_t number);

inline constexpr char kAllOutput[] = " --all-output";

// The command, for the shell in which the run was typed: it leads to the same state directory and
// to the file that is stdout. `option`: of continue, with a blank before it.
std::string HowToContinue(const RunOrder& order, const std::string& option = "");

void SayHowToContinue(const RunOrder& order);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_LOCAL_RESUME_HINT_H_
