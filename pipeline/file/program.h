// The program at the start of a script, such as ./fit, is an input of its task.
#ifndef FANMILL_PIPELINE_FILE_PROGRAM_H_
#define FANMILL_PIPELINE_FILE_PROGRAM_H_

#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "pipeline/file/definition.h"

namespace fanmill::pipeline {

struct Program {
  std::string path;       // as the script has it; empty: the script starts with no relative path
  size_t begin = 0;       // in the script
  bool is_guess = false;  // It follows comments or `set` commands, and counts only if it exists.
};

Program ProgramOf(const std::string& script);

// Returns the clean path of a guessed program that counts, or "". Returns an error if any program
// cannot start because of its line ends. `is_product` gets a clean path.
absl::StatusOr<std::string> CheckProgram(const Program& program, const Definition& pipeline,
                                         const Settings& settings,
                                         absl::FunctionRef<bool(const std::string&)> is_product);
// Appends that path to the inputs, unless they contain the file: a second entry would change the
// task's key. Returns true if it has added the path.
bool AddProgram(const std::string& path, const Settings& settings, Ties& ties);

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_FILE_PROGRAM_H_
