// The strict shell: a script fails at a failed command, at a failure on the left of a pipe or
// inside $( ), and at an unset variable. R288. Pure.
//
// "bash -euo pipefail" would not do. It fails `zcat a.gz | head`, takes the wrong branch of
// `if zcat a.gz | grep -q 5`, and ends half a script with a code of ok-exit.
#ifndef FANMILL_LIB_COMMAND_STRICT_SHELL_H_
#define FANMILL_LIB_COMMAND_STRICT_SHELL_H_

#include <string>
#include <string_view>
#include <vector>

#include "lib/command/script_marks.h"
#include "proto/fanmill.pb.h"

namespace fanmill {

inline constexpr char kSystemBash[] = "/bin/bash";
// The shell names a failed command and its cure in a line of stderr that begins with this text.
inline constexpr std::string_view kScriptReport = "fanmill: line ";

// Bash starts much faster without a locale. `argv` comes from StrictShell::Wrap, and hides these
// variables from the script's programs.
void AddStartVariables(const std::vector<std::string>& argv, std::vector<std::string>& env);
// Returns stderr without the lines of kScriptReport at its end.
std::string_view WithoutScriptReports(std::string_view err);
// Returns false if the strict shell treats the script as /bin/sh does.
bool MayHideFailure(std::string_view script);

class StrictShell {
 public:
  explicit StrictShell(const v1::Spec& spec);

  // Returns the strict form of `SHELL -c SCRIPT [NAME [ARGUMENT...]]`, and any other command as it
  // is. SHELL is bash, or else stands for /bin/sh. Without `has_system_bash`, the command looks for
  // bash in its PATH.
  std::vector<std::string> Wrap(std::vector<std::string> argv, bool has_system_bash) const;

 private:
  std::string Traps(std::string_view text, const MarkedScript& marked) const;
  std::string WithoutBash(std::string_view text) const;

  std::string ok_codes_;  // of ok-exit, each behind a blank
  int failure_code_ = 1;  // It is none of them.
};

}  // namespace fanmill

#endif  // FANMILL_LIB_COMMAND_STRICT_SHELL_H_
