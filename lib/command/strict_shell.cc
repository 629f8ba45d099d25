#include "lib/command/strict_shell.h"

#include <algorithm>
#include <initializer_list>

#include "lib/command/like_dash.h"
#include "lib/command/shell_context.h"
#include "lib/command/shell_quote.h"
#include "lib/core/retry_on.h"

namespace fanmill {
namespace {

constexpr int kLastExitCode = 255;
constexpr size_t kArgumentBytesMax = (128 << 10) - 1;  // the limit of Linux

// Bash gets the script, kJudge and the prelude as arguments, so that its messages have the line
// numbers of the script.
constexpr char kRun[] = R"sh(_fm_judge=$1; eval "shift 2; $2"; eval "${_fm_main-$_fm_script}")sh";

// The DEBUG trap runs before each command and each other trap, while PIPESTATUS still describes the
// last pipe. It notes the command. A function call is costly, so it makes one only for a failure on
// the left of a pipe, for the code 127, and in a new subshell, which inherits no EXIT trap.
constexpr char kWatch[] = R"sh(
_fm_level=0 _fm_n=0 _fm_past= _fm_where= _fm_lax= _fm_end=
_fm() { eval "$_fm_judge"; _fm "$@"; }
_fm_step() {
  [[ ${*:1:$#-2} != *[1-9]* && ${*:$#-1:1} != 127 ]] || _fm pipe "${@:1:$#-1}"
  ((BASH_SUBSHELL != _fm_level)) || return 0
  _fm_level=$BASH_SUBSHELL _fm_jobs=([${!:-0}]=)
  _fm_outer=${_fm_past[_fm_n & 63]} _fm_first=$BASH_COMMAND
  trap '{ case $? in 0) ;; *) _fm leave $?; esac; }'"$_fm_hide" EXIT
}
trap '_fm stop $(($? > 128 ? 0 : $?))' URG
trap "{ :; }$_fm_hide" RETURN
trap '{ _fm error $? "${PIPESTATUS[@]}"; }'"$_fm_hide" ERR
set -uET
trap '{ case ${FUNCNAME-}/${PIPESTATUS[@]}/$((BASH_SUBSHELL-_fm_level)) in _fm*|echo/*|wait/*);;'\
'*/*[1-9]?*/0|*[!0]) _fm_step "${PIPESTATUS[@]}" "$_";& *)'\
'_fm_past[++_fm_n&63]=$BASH_COMMAND _fm_where[_fm_n&63]=${LINENO-0}:${FUNCNAME-}'\
"$_fm_more; esac; }$_fm_hide" DEBUG)sh";

constexpr char kAnswer[] = R"sh(
_fm_answer() { "$@" || exit $(($? == 1 ? 0 : $?)); })sh";

// Further parts of the DEBUG trap, for the scripts that need them.
constexpr char kKeepLastWord[] = R"sh( _fm_word=$_; : "$_fm_word")sh";
// At the marked last command of a background pipe, $! is its left part, which checks itself.
constexpr char kNoteJob[] = R"sh(; [[ $BASH_COMMAND != *' 86>&-'* ]] || _fm_jobs[${!:-0}]=)sh"
                            R"sh(; case ${_fm_jobs[${!:-0}]=${_fm_where[_fm_n - 1 & 63]-}:)sh"
                            R"sh(${_fm_past[_fm_n - 1 & 63]-}} in esac)sh";
constexpr char kNoteSet[] =
    R"sh(; case $BASH_COMMAND in "set +e"* | "set +o errexit") _fm_lax=1;; )sh"
    R"sh("set -e"* | "set -o errexit") _fm_lax=;; esac)sh";

// Bash reads this text only when a trap has found something. The code 141 is that of a writer whose
// reader has seen enough. The code of a subshell may be ignored, so it reports a failure by a
// signal that is harmless to others.
constexpr char kJudge[] = R"sh(
_fm() { "_fm_on_$1" "${@:2}"; }
_fm_is_ok() { [[ $_fm_lax || $_fm_ok = *" $1 "* || $1 = "${_fm_killed-}" ]]; }
_fm_counts() { [[ $1 = 1 && ($2 = '(('* || $2 = 'let '*) && $2 = *@(++|--)* && $2 != */* ]]; }
# Bash needs quadratic time for this, so only the start of a long script counts.
_fm_squeeze() { _fm_text=${_fm_script::131072}; _fm_text=${_fm_text//[$' \t\n\\']}; }
_fm_on_stop() {
  trap - DEBUG ERR RETURN; _fm_end=stop
  [[ $_fm_ok != *" $1 "* ]] || set -- "$_fm_code"
  ((BASH_SUBSHELL == 0)) || kill -URG $$ 2>&-
  exit "$1"
}
_fm_fail() { # CODE NUMBER_OF_COMMAND [NAME [CURE]]
  trap - DEBUG; set +x; [[ -z $_fm_hide ]] || exec 2>&87
  local name=${3:-${_fm_past[$2 & 63]}} line=${_fm_where[$2 & 63]%%:*} test='[ $? = '$1' ]'
  name=${name#_fm_answer }; name=${name/ 86>&-}
  name=${name//$'\n'/ }; ((${#name} < 200)) || name=${name::200}...
  local cure=${4-"if that is no failure, write { $name || ${_fm_left-$test}; }"}
  [[ $1 != 127 ]] || cure='to test whether a program exists, use command -v'
  [[ -z $_fm_reports || $name = ': _fm_redirect' ]] ||
    printf 'fanmill: line %s: exit code %s from %s; %s\n' "$line" "$1" "$name" "$cure" >&2 || :
  _fm_on_stop "$1"
}
# Only simple commands of a pipe are among the past ones, so the script must confirm the name.
_fm_fail_in_pipe() { # CODE INDEX LENGTH NEWEST
  local newest=$4 last=${_fm_past[$4 & 63]} at name _fm_left=true
  _fm_squeeze
  [[ $_fm_text != *"${last//[$' \t\n\\']}|"@(while|for|if|\{|\()* ]] || newest=$(($4 + 1))
  at=$((newest - $3 + $2 + 1)); name=${_fm_past[at & 63]-}; last=${name//[$' \t\n\\']}
  if (($2 + 1 < $3)); then last+='|'; else last="|$last"; unset _fm_left; fi
  [[ $at -le $4 && $name && $_fm_text = *"$last"* ]] ||
    _fm_fail "$1" "$4" "part $(($2 + 1)) of the pipe" \
      'if that is no failure, write { PART || true; }'
  while [[ ($1 = 12[05] || $1$name = 1*py*) && $((++at)) -le $4 ]]; do
    last=${_fm_past[at & 63]#_fm_answer }
    [[ $last != @(head*|grep\ -*[qm]*) ]] || _fm_fail "$1" "$4" "$name" \
      "if only a broken pipe has caused that, write { $last && cat >/dev/null; }"
  done
  _fm_fail "$1" "$4" "$name"
}
_fm_on_pipe() { # PIPESTATUS...
  local _fm_i=0 _fm_each
  [[ $BASH_COMMAND != *' _fm_allowed' ]] || return 0
  for _fm_each; do
    ((++_fm_i < $# ? _fm_each != 141 : _fm_each == _fm_not_found)) || continue
    ! _fm_is_ok "$_fm_each" || continue
    (($# > 1)) || _fm_fail "$_fm_each" $_fm_n
    _fm_fail_in_pipe "$_fm_each" $((_fm_i - 1)) $# $_fm_n
  done
}
# The DEBUG trap has noted the command a second time, and before that those of a function.
_fm_on_error() { # CODE PIPESTATUS...
  local _fm_i=$((_fm_n - 1)) _fm_caller=${_fm_where[_fm_n & 63]#*:}
  [[ $_fm_lax ]] || set +e
  if _fm_is_ok "$1" || _fm_counts "$1" "$BASH_COMMAND"; then return 0; fi
  (($1 != 141 || (BASH_SUBSHELL == 0 && ${@: -1} != 0))) || return 0
  (($# == 2)) || _fm_fail_in_pipe "$1" $(($# - 2)) $(($# - 1)) $_fm_i
  [[ $BASH_COMMAND != '( '* ]] || _fm_fail "$1" $_fm_n
  while [[ ${_fm_where[_fm_i & 63]#*:} != "$_fm_caller" ||
    ${_fm_past[_fm_i & 63]} = 'case $? in ' ]]; do
    ((--_fm_i > _fm_n - 64)) ||
      _fm_fail "$1" $_fm_n 'a function' 'if that is no failure, write { CALL || true; }'
  done
  _fm_fail "$1" $_fm_i
}
_fm_on_end() {
  _fm_end=1
  ! _fm_counts "$1" "${_fm_past[_fm_n - 2 & 63]}" || exit 0
  _fm_is_ok "$1" || _fm_fail "$1" $((_fm_n - 2)) '' \
    'the script ends there; if that is no failure, add a last line: true'
  exit "$1"
}
# Nothing else sees an unset variable in a subshell, or an exit from the $( ) of an argument.
# The marks set _fm_lost: 1 for the $( ) of a for list, 2 for the left of a background pipe.
_fm_on_leave() {
  local _fm_last=${_fm_past[_fm_n - 2 & 63]-} _fm_name
  [[ $_fm_end != stop && -z $_fm_lax ]] || return 0
  if [[ ${_fm_lost[BASH_SUBSHELL]-} = 2 && $1 != 141 ]]; then
    _fm_is_ok "$1" || _fm_fail "$1" $_fm_n 'the left part of a background pipe' \
      'if that is no failure, write { PART || true; }'
  elif [[ $_fm_last = exit?( *) && (${_fm_lost[BASH_SUBSHELL]-} = 1 ||
    ($_fm_outer = *@([\$\<]\(|\`)*"${_fm_first%% *}"* && ${_fm_outer%%[ \$\`]*} != *=*)) ]]; then
    _fm_is_ok "$1" || _fm_fail "$1" $((_fm_n - 2)) '' 'to test the code of $( ), assign it first'
  fi
  _fm_last=${_fm_last//\\?}
  while [[ $_fm_last = *\'*\'* ]]; do _fm_last=${_fm_last%%\'*}${_fm_last#*\'*\'}; done
  while [[ $1 = 1 && $_fm_last = *\$* && $_fm_last != *@(\<\<|\$\(|\`)* ]]; do
    _fm_last=${_fm_last#*\$}; _fm_name=${_fm_last#\{}; _fm_name=${_fm_name%%[!A-Za-z0-9_]*}
    [[ $_fm_name != [A-Za-z_]* || $_fm_last = \{"$_fm_name"@(?(:)[-+=]|\[)* ]] ||
      [[ ${!_fm_name+1} ]] || _fm_on_stop 1
  done
}
_fm_on_job() { # CODE LINE:FUNCTION:COMMAND
  local _fm_name=${2#*:*:}
  if _fm_is_ok "$1" || (($1 == 141 || $1 == 143)); then return 0; fi
  _fm_squeeze
  [[ $_fm_text = *"${_fm_name//[$' \t\n\\']}&"* ]] ||
    _fm_fail "$1" $_fm_n 'a job that wait awaits' 'if that is no failure, write { JOB || true; } &'
  _fm_where[_fm_n & 63]=$2
  _fm_fail "$1" $_fm_n "$_fm_name"
})sh";

// A script that the shell has aborted must not count as a success.
constexpr char kCheckEnd[] = R"sh(
trap '{ [[ $_fm_ok != *" $? "* || $_fm_end || ${_fm_past[_fm_n - 1 & 63]-} = exit?( *) ]] ||
  exit $_fm_code; } 2>&-' EXIT)sh";

// Returns a last command, which lets the traps see the last pipe.
std::string EndOfScript(const std::string& on_success) {
  return "\n_fm_script+=$'\\n\\ncase $? in 0) " + on_success + ";; *) _fm end $?; esac'";
}

// A plain `wait` would ignore all exit codes. The script itself may have killed a job: code 143.
constexpr char kWait[] = R"sh(
wait() {
  local _fm_job
  for _fm_job; do
    [[ $_fm_job = *[!0-9]* ]] && _fm_jobs=([${!:-0}]=) || _fm_jobs[10#0$_fm_job]=
  done
  if (($# == 0)); then
    for _fm_job in "${!_fm_jobs[@]}"; do
      [[ $_fm_job = 0 || -z ${_fm_jobs[_fm_job]} ]] || builtin wait "$_fm_job" 2>&- ||
        _fm job $? "${_fm_jobs[_fm_job]}"
    done
    _fm_jobs=([${!:-0}]=)
  fi
  builtin wait "$@" || return
})sh";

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

// Returns false if the script is one command, or a chain of them with && or ||.
bool HasSeveralCommands(std::string_view script) {
  return HasSign(Trimmed(script), {"|", ";", "\n", "$(", "`", "<(", ">(", "wait"});
}

// Returns true if the exit code of the script tells all.
bool IsOneCommand(std::string_view script) {
  return !HasSeveralCommands(script) && !Has(script, "||") &&
         !HasSign(script, {"&&", "(", "!", "eval", ". ", "source "});
}

// Returns true if the script starts one program in a way that all shells read alike.
bool IsPlainCall(std::string_view script) {
  constexpr std::string_view kBuiltins =
      " alias bind builtin caller cd command compgen complete compopt coproc declare dirs disown "
      "echo enable exec exit export fc getopts hash help history jobs kill let local logout "
      "mapfile "
      "popd printf pushd read readarray readonly return set shift shopt suspend test time times "
      "trap type typeset ulimit umask unset ";
  script = Trimmed(script);
  const std::string first(script.substr(0, script.find_first_of(" \t")));
  return IsOneCommand(script) && !HasSign(script, {"$", "<<", "[", "~", "&>", ">& "}) &&
         first.find_first_of("='\"\\<>{") == first.npos && !Has(kBuiltins, " " + first + " ");
}

bool MayTrace(std::string_view script) {
  for (size_t at = script.find("set -"); at != script.npos; at = script.find("set -", at)) {
    at = script.find_first_of("x;\n", at);
    if (at != script.npos && script[at] == 'x') return true;
  }
  return false;
}

// A script that exceeds one argument arrives in the last nine, which SCRIPT joins and runs.
void JoinScriptParts(std::vector<std::string>& argv) {
  constexpr size_t kParts = 9;
  if (argv.size() < 4 + kParts || !argv[2].ends_with("$1$2$3$4$5$6$7$8$9\"")) return;
  argv[2].clear();
  for (size_t i = argv.size() - kParts; i < argv.size(); ++i) argv[2] += argv[i];
  argv.resize(argv.size() - kParts);
}

// Inserts the script behind $0, in as many arguments as it needs. Returns the commands that move
// them into $_fm_script.
std::string PassScript(std::string_view text, std::vector<std::string>& argv) {
  std::string code = "_fm_script=";
  int count = 0;
  for (; !text.empty(); text.remove_prefix(std::min(text.size(), kArgumentBytesMax))) {
    argv.emplace(argv.begin() + 4 + count, text.substr(0, kArgumentBytesMax));
    code += "${" + std::to_string(++count) + "}";
  }
  return code + "; shift " + std::to_string(count) + "; ";
}

}  // namespace

void AddStartVariables(const std::vector<std::string>& argv, std::vector<std::string>& env) {
  const auto is_locale = [](const std::string& entry) { return entry.starts_with("LC_ALL="); };
  if (argv.size() > 1 && argv[0] == kSystemBash && argv[1] == "--posix" &&
      std::ranges::none_of(env, is_locale))
    env.insert(env.end(), {"LC_ALL=C", "_fm_locale=1"});
}

std::string_view WithoutScriptReports(std::string_view err) {
  while (!err.empty()) {
    const size_t begin = err.substr(0, err.size() - 1).rfind('\n') + 1;  // npos + 1: the first line
    if (!err.substr(begin).starts_with(kScriptReport)) break;
    err = err.substr(0, begin);
  }
  return err;
}

bool MayHideFailure(std::string_view script) {
  return HasSeveralCommands(script) || HasSign(script, {"$", "echo -e"});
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
  JoinScriptParts(argv);
  if (argv.size() == 3) argv.push_back(argv[0]);
  const bool is_sh = !argv[0].ends_with("bash");
  const std::string script = argv[2];
  const size_t given = argv.size();
  if (is_sh && ok_codes_.empty() && script.size() <= kArgumentBytesMax && IsPlainCall(script)) {
    argv[0] = "/bin/sh";  // It starts faster.
    return argv;
  }
  std::string prelude = is_sh ? LikeDash(script) : "";
  if (ok_codes_.empty() && IsOneCommand(script) && !HasSign(script, {"time "})) {
    argv.insert(argv.begin() + 4, {"", prelude + "\nset -u"});
    argv[2] = PassScript(script, argv) + kRun;
  } else {
    const MarkedScript marked = MarkScript(script, is_sh);
    argv.insert(argv.begin() + 4, {kJudge, prelude + Traps(script, marked)});
    argv[2] = PassScript(marked.text, argv) + kRun;
  }
  if (!is_sh) return argv;
  const std::string reserved = ReservedVariables(script);
  // With these options, bash reads no file and no function of the caller, like /bin/sh.
  if (has_system_bash && reserved.empty()) {
    argv[0] = kSystemBash;
    argv[1] = "-pc";
    argv.insert(argv.begin() + 1, "--posix");
    return argv;
  }
  const std::string launch = "! command -v bash >/dev/null || exec " +
                             (reserved.empty() ? "" : "env " + reserved) + "bash --posix -pc " +
                             ShellQuote(argv[2]) + R"( "$0" "$@"; shift )" +
                             std::to_string(argv.size() - given) + "; ";
  argv[0] = "/bin/sh";
  argv[2] = PassScript(script, argv) + launch + WithoutBash(script);
  return argv;
}

// Each part costs time, so a script gets only those that it may need.
std::string StrictShell::Traps(std::string_view text, const MarkedScript& marked) const {
  std::string code = "\n_fm_ok=' 0" + ok_codes_ + " ' _fm_code=" + std::to_string(failure_code_);
  code += IsOneCommand(text) ? " _fm_reports=" : " _fm_reports=1";
  // `wait -n` answers with 127. The closed stderr keeps the traps out of `set -x`.
  code += Has(text, "wait -") ? " _fm_not_found=0" : " _fm_not_found=127";
  code += MayTrace(text) ? " _fm_hide=' 2>&-'; exec 87>&2" : " _fm_hide=";
  const bool checks_end = !ok_codes_.empty() || Has(text, "<<");
  if (checks_end) code += kCheckEnd;
  // The last command must not complete an unfinished one.
  if (!marked.is_unfinished) code += EndOfScript(checks_end ? "exit" : "");
  if (Has(marked.text, "_fm_answer")) code += kAnswer;
  std::string more = Has(text, "$_") || Has(text, "${_") ? kKeepLastWord : "";
  if (HasSign(text, {"set +", ". ", "source ", "eval "})) more += kNoteSet;
  if (Has(text, "wait")) {
    code += kWait;
    more += kNoteJob;
  }
  return code + "\n_fm_more=" + ShellQuote(more) + kWatch;
}

// `set -e` cannot go on after a code of ok-exit, so only a single command may end with one.
std::string StrictShell::WithoutBash(std::string_view text) const {
  const std::string fail = "exit " + std::to_string(failure_code_);
  std::string code = "command set -o pipefail 2>/dev/null";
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
