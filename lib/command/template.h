// Template: the commands of one batch's tasks, from its recipe and each task's payload. Pure.
//
// A word that is a placeholder of all values and nothing else becomes one argument for each value;
// inside a word they stand side by side with a space between. What was put in is not looked at
// again. In a template without any placeholder the values become further arguments at the end, as
// with xargs, unless the recipe says by what they would be replaced. The SCRIPT of a command such
// as sh -c SCRIPT is treated as one with Recipe::shell, unless it is just one placeholder: then
// each value is meant to be code.
#ifndef FANMILL_LIB_COMMAND_TEMPLATE_H_
#define FANMILL_LIB_COMMAND_TEMPLATE_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lib/command/placeholders.h"

namespace fanmill {

struct Expanded {
  std::vector<std::string> argv;
  std::string error;  // why there is no argv, for a person; else empty
};

// Returns which word is the script of a command such as sh -c SCRIPT, also behind env, nice and
// similar programs.
std::optional<size_t> ScriptAt(const std::vector<std::string>& words);

// Returns the default name of a batch whose command begins with this word. The name is public, so a
// script contributes only its first program. R299
std::string ProgramNameOf(std::string_view word);

class Template {
 public:
  // Errors call the command `subject`.
  explicit Template(const Recipe& recipe, std::string subject = "COMMAND");

  // A task without a payload (nullopt) has no values; where one is asked for, it is empty. A value
  // or template with a NUL byte is an error, as is a command of no words, and a payload that is not
  // what the recipe says. In a script values stand quoted where they need it, so that each stays
  // one word, also where it says "{}" or '{}'; what follows the script are its own arguments, $1
  // and so on. Where a value could become code it is an error, and in a comment nothing.
  Expanded Expand(std::optional<std::string_view> payload, uint64_t task_number,
                  uint32_t slot_number) const;

  // The same command as one line that a POSIX shell reads; empty when there is none.
  std::string CommandLine(std::optional<std::string_view> payload, uint64_t task_number,
                          uint32_t slot_number = 1) const;

  // Why no task that has values has a command; empty: each may have one.
  const std::string& error() const { return error_.empty() && appends_ ? append_error_ : error_; }
  // What is run, when it is the same for every task.
  std::optional<std::string> program() const;
  // How many values a task must have for every {2}, {3}, ... of the template to be one.
  size_t values_needed() const;
  // How often all values stand in the command, those included that are added at the end.
  size_t copies_of_values() const;
  // Whether values are added at the end, because the template has no placeholder.
  bool appends() const { return appends_; }
  // Whether all values may stand side by side in one argument.
  bool joins_values() const;

 private:
  struct Task {
    std::vector<std::string_view> values;
    std::string task_number;
    std::string slot_number;
  };
  enum class Quoting { kNone, kShell };

  void CheckScript(const std::vector<Piece>& pieces);
  std::string Text(const Placeholder& placeholder, const Task& task, Quoting quoting) const;
  std::string Word(const std::vector<Piece>& pieces, const Task& task) const;
  std::string Script(const std::vector<Piece>& pieces, const Task& task) const;
  void AddArguments(const std::vector<Piece>& pieces, const Task& task,
                    std::vector<std::string>& argv) const;
  std::vector<std::string> Argv(const Task& task, bool append) const;
  std::vector<std::string> ScriptArgv(const Task& task, bool append) const;

  std::string subject_;
  bool shell_;
  bool packed_;
  bool appends_;              // when there are values
  std::string error_;         // why nothing can be expanded; empty: it can
  std::string append_error_;  // why no values can be added at the end; empty: they can
  std::vector<std::vector<Piece>> words_;
  std::vector<Placeholder> numbers_;  // whose values must be whole numbers
  std::optional<size_t> script_;  // which of them a shell reads, so that values stand quoted in it
};

}  // namespace fanmill

#endif  // FANMILL_LIB_COMMAND_TEMPLATE_H_
