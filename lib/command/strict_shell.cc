#include "lib/command/strict_shell.h"

#include <algorithm>
#include <initializer_list>
#include <utility>

#include "lib/command/shell_context.h"
#include "lib/core/retry_on.h"

namespace fanmill {
namespace {

constexpr int kLastExitCode = 255;

// The texts for bash are one line, so that its messages have the line numbers of the script.
//
// The DEBUG trap runs before each command, while PIPESTATUS still describes the last pipe. The code
// 141 is that of a writer whose reader has seen enough. A subshell inherits no EXIT trap, and its
// exit code may be ignored, so it reports a failure by a signal that is harmless to others. The
// closed stderr keeps the traps out of `set -x`.
constexpr char kChecks[] =
    R"sh(_fm_fail() { trap - DEBUG ERR RETURN; _fm_end=1; )sh"
    R"sh([[ $_fm_ok != *" $1 "* ]] || set -- $_fm_code; )sh"
    R"sh(((BASH_SUBSHELL == 0)) || kill -URG $$; exit $1; }; )sh"
    R"sh(_fm_pipe() { while (($# > 1)); do )sh"
    R"sh([[ $_fm_lax || "$_fm_ok 141 " = *" $1 "* ]] || _fm_fail $1; shift; done; }; )sh"
    R"sh(_fm_step() { _fm_pipe "$@"; case $BASH_COMMAND in )sh"
    R"sh('set +e'* | 'set +o errexit') _fm_lax=1;; 'set -e'* | 'set -o errexit') _fm_lax=;; )sh"
    R"sh(exit | 'exit '*) _fm_end=1;; esac; )sh"
    R"sh([[ $_fm_at = *:"${!:-}" ]] || _fm_jobs+=" $! "; [[ $_fm_at = $BASH_SUBSHELL:* ]] || )sh"
    R"sh({ _fm_jobs=; trap '{ _fm_pipe "${PIPESTATUS[@]}"; } 2>&-' EXIT; }; )sh"
    R"sh(_fm_at=$BASH_SUBSHELL:${!:-}; }; )sh"
    R"sh(trap '_fm_fail $?' URG; trap '{ _fm_pipe "${PIPESTATUS[@]}"; } 2>&-' RETURN; )sh"
    R"sh(trap '_fm_last=($? "${PIPESTATUS[@]}"); [[ $_fm_lax ]] || { set +e; )sh"
    R"sh(_fm_pipe "${_fm_last[@]:1}"; [[ $_fm_ok = *" $_fm_last "* ]] || )sh"
    R"sh(((_fm_last == 141 && (BASH_SUBSHELL || ${_fm_last[@]: -1} == 0))) || )sh"
    R"sh(_fm_fail $_fm_last; }' ERR; )sh";
constexpr char kRun[] =
    R"sh(set -uET; trap '{ case ${PIPESTATUS[1]-}/$BASH_SUBSHELL:${!:-}/$BASH_COMMAND in )sh"
    R"sh(/$_fm_at/[!es]* | /$_fm_at/?[!xe]*) ;; *) _fm_step "${PIPESTATUS[@]}";; esac; } 2>&-' )sh"
    R"sh(DEBUG; eval "$_fm_script")sh";
// A script that is only one pipe needs no trap.
constexpr char kRunOnePipe[] =
    R"sh(set -u; eval "$_fm_script"$'\n\n''set -- "${PIPESTATUS[@]}"; while (($# > 1)); do )sh"
    R"sh((($1 == 0 || $1 == 141)) || exit $1; shift; done; exit $1')sh";
// A script that the shell has aborted must not count as a success.
constexpr char kCheckEnd[] =
    R"sh(trap '{ [[ $_fm_end || $_fm_ok != *" $? "* ]] || exit $_fm_code; } 2>&-' EXIT; )sh";
// A plain `wait` would ignore all exit codes. The script itself may have killed a job: code 143.
constexpr char kWait[] =
    R"sh(wait() { local _fm_job; for _fm_job; do _fm_jobs=${_fm_jobs/ $_fm_job }; done; )sh"
    R"sh([[ ${1-} != [-%]* ]] || _fm_jobs=; if (($# == 0)); then for _fm_job in $_fm_jobs; do )sh"
    R"sh(builtin wait $_fm_job 2>&- || _fm_pipe ${?/143/0} 0; done; _fm_jobs=; fi; )sh"
    R"sh(builtin wait "$@" || return; }; )sh";
// In these respects, bash would silently give another result than dash.
constexpr char kLikeDash[] =
    R"sh(if [[ /bin/sh -ef /bin/dash ]]; then set +B; alias echo='echo -e'; )sh"
    R"sh([[ ${LC_ALL+1} ]] || LC_ALL=C; fi; )sh";

bool Has(std::string_view text, std::string_view part) { return text.find(part) != text.npos; }

// Returns true if the shell may act on one of the signs. "$((" and "||" are no such signs.
bool HasSign(std::string_view script, std::initializer_list<std::string_view> signs) {
  return std::ranges::any_of(signs, [script](std::string_view sign) {
    ShellContext context;
    size_t read = 0;
    for (size_t at = script.find(sign); at != script.npos; at = script.find(sign, at + 1)) {
      context.Read(script.substr(read, at - read));
      read = at;
      const std::string_view rest = script.substr(at);
      if (rest.starts_with("||") || (sign == "$(" && rest.starts_with("$(("))) {
        ++at;
      } else if (!context.IsLiteral()) {
        return true;
      }
    }
    return false;
  });
}

std::string_view Trimmed(std::string_view script) {
  script = script.substr(0, script.find_last_not_of(" \t\n;") + 1);
  return script.substr(std::min(script.find_first_not_of(" \t\n"), script.size()));
}

bool IsOnePipe(std::string_view script) {
  return !Has(script, "||") &&
         !HasSign(Trimmed(script), {";", "\n", "(", "`", "&&", "& ", "!", "<<", "wait"});
}

// Returns false if `sh -eu` notices all failures.
bool NeedsBash(std::string_view script) {
  return HasSign(script, {"|", "$(", "`", "<(", ">(", "wait"});
}

}  // namespace

bool HasSeveralCommands(std::string_view script) {
  return HasSign(Trimmed(script), {"|", ";", "\n", "$(", "`", "<(", ">(", "wait"});
}

bool MayHideFailure(std::string_view script) {
  return HasSeveralCommands(script) || HasSign(script, {"$"});
}

StrictShell::StrictShell(const v1::Spec& spec) {
  for (int code = 1; spec.has_ok_exit() && code <= kLastExitCode; ++code) {
    if (!IsOkExit(spec, code)) continue;
    ok_codes_ += " " + std::to_string(code);
    if (code == failure_code_ && code < kLastExitCode) ++failure_code_;
  }
}

std::vector<std::string> StrictShell::Wrap(std::vector<std::string> argv,
                                           bool has_system_bash) const {
  if (argv.size() < 3 || argv[1] != "-c") return argv;
  std::string text = argv[2];  // A long script lies in the arguments, and joins them.
  for (size_t i = 3; i < argv.size(); ++i) text += (i == 3 ? "\n" : "") + argv[i];
  if (argv.size() == 3) argv.push_back(argv[0]);
  const bool is_sh = !argv[0].ends_with("bash");
  if (is_sh && ok_codes_.empty() && !NeedsBash(text)) {
    argv[0] = "/bin/sh";
    argv[1] = "-euc";
    return argv;
  }
  // The script becomes $1.
  std::string script = std::exchange(argv[2], ForBash(text, is_sh));
  argv.insert(argv.begin() + 4, std::move(script));
  if (!is_sh) return argv;
  // With these options, bash reads no file and no function of the caller, like /bin/sh.
  if (has_system_bash) {
    argv[0] = kSystemBash;
    argv[1] = "-pc";
    argv.insert(argv.begin() + 1, "--posix");
    return argv;
  }
  argv[0] = "/bin/sh";
  std::string for_bash =
      std::exchange(argv[2], R"(_fm_bash=$1; shift; ! command -v bash >/dev/null || )"
                             R"(exec bash --posix -pc "$_fm_bash" "$0" "$@"; )" +
                                 WithoutBash(text));
  argv.insert(argv.begin() + 4, std::move(for_bash));
  return argv;
}

// Each part costs time, so a script gets only those that it may need.
std::string StrictShell::ForBash(std::string_view text, bool is_sh) const {
  // The text behind the script lets bash see the last pipe. It must not complete an unfinished one.
  const bool is_unfinished = Trimmed(text).ends_with('|') && HasPipe(std::string(text) + "x");
  if (is_sh && ok_codes_.empty() && !is_unfinished && IsOnePipe(text))
    return std::string("_fm_script=$1; shift; ") + kLikeDash + kRunOnePipe;
  std::string code = "_fm_script=$1 _fm_ok=' 0" + ok_codes_ +
                     " ' _fm_code=" + std::to_string(failure_code_) +
                     " _fm_at=0: _fm_lax= _fm_end= _fm_jobs=; shift; " + kChecks;
  if (!ok_codes_.empty() || Has(text, "<<")) code += kCheckEnd;
  if (Has(text, "wait")) code += kWait;
  if (is_sh) code += kLikeDash;
  for (const std::string name : {"GROUPS", "RANDOM", "SECONDS"}) {
    if (is_sh && Has(text, name + "=")) code += "unset " + name + "; ";  // It loses its magic.
  }
  return code + kRun + (is_unfinished ? "" : R"($'\n\nexit')");
}

// `set -e` cannot go on after a code of ok-exit, so only a single command may end with one.
std::string StrictShell::WithoutBash(std::string_view text) const {
  const std::string fail = "exit " + std::to_string(failure_code_);
  std::string code = "_fm_script=$1; shift; command set -o pipefail 2>/dev/null";
  if (HasPipe(text)) {
    code +=
        " || { echo 'fanmill: cannot check the pipe of this script, because bash is missing and "
        "/bin/sh lacks pipefail; install bash, or add shell = \"/bin/sh\" to ignore failures' "
        ">&2; " +
        fail + "; }";
  }
  if (ok_codes_.empty()) return code + R"(; set -eu; eval "$_fm_script")";
  code +=
      "; trap 'case \"" + ok_codes_ +
      " \" in *\" $? \"*) echo \"fanmill: the script has stopped early; without bash, ok-exit "
      "applies only to a script of one command. Install bash, or write COMMAND || true\" >&2; " +
      fail + "; esac' EXIT; ";
  return code + (HasSeveralCommands(text)
                     ? R"(set -eu; eval "$_fm_script")"
                     : R"(set -u; eval "$_fm_script"; _fm_code=$?; trap - EXIT; exit $_fm_code)");
}

}  // namespace fanmill
