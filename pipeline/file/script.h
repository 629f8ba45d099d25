// Finds the shell and the variables of a script. It is no shell, so it may find too many names.
// Pure.
#ifndef FANMILL_PIPELINE_FILE_SCRIPT_H_
#define FANMILL_PIPELINE_FILE_SCRIPT_H_

#include <set>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "pipeline/file/definition.h"

namespace fanmill::pipeline {

inline constexpr std::string_view kNameCharacters =
    "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ_";

// Splits the text of `shell`. Returns no words for /bin/sh. A text with a parameter may have only
// the shell and its short options, because any other word could be a command.
absl::StatusOr<Words> ParseShell(const std::string& text, bool has_parameter);
// Returns the words of the script's #! line, without a leading `env`.
Words InterpreterOf(std::string_view script);
// Returns true if a word is this program, in any folder.
bool NamesProgram(const Words& words, std::string_view program);

// Returns the variables that /bin/sh may read.
std::set<std::string> VariablesIn(const std::string& script);
// Returns the words in each place that bash evaluates as arithmetic or as a variable's name.
std::set<std::string> NamesInArithmetic(std::string_view script);
// Returns true if bash could run a part of the text in such a place, as of a[$(date)].
bool HasCodeInIndex(std::string_view text);

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_FILE_SCRIPT_H_
