// The shell code of the strict shell's traps. strict_shell.cc chooses the parts that a script
// needs, and script_marks.h describes the marks that they read.
#ifndef FANMILL_LIB_COMMAND_STRICT_TRAPS_H_
#define FANMILL_LIB_COMMAND_STRICT_TRAPS_H_

namespace fanmill::strict_traps {

// The DEBUG trap runs before each command and each other trap, while PIPESTATUS still describes the
// last pipe. It notes the command. A function call is costly, so it makes one only for a failure on
// the left of a pipe, for the code 127, and in a new subshell, which inherits no EXIT trap.
inline constexpr char kWatch[] = R"sh(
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

inline constexpr char kAnswer[] = R"sh(
_fm_answer() { "$@" || exit $(($? == 1 ? 0 : $?)); })sh";

// Further parts of the DEBUG trap, for the scripts that need them.
// A marked command passes a writing end of the pipe of kAwait to its >( ).
inline constexpr char kLendPipe[] =
    R"sh(; case $BASH_COMMAND in *' 84>&-'*) [[ -e /dev/fd/84 ]] || )sh"
    R"sh({ exec 84>/dev/fd/85; _fm_lender=$BASHPID; };; *) )sh"
    R"sh([[ $_fm_lender != "$BASHPID" ]] || )sh"
    R"sh({ exec 84>&-; _fm_lender=; }; esac)sh";
// At the marked last command of a background pipe, $! is its left part, which checks itself.
inline constexpr char kNoteJob[] =
    R"sh(; [[ $BASH_COMMAND != *' 86>&-'* ]] || _fm_jobs[${!:-0}]=)sh"
    R"sh(; case ${_fm_jobs[${!:-0}]=${_fm_where[_fm_n - 1 & 63]-}:)sh"
    R"sh(${_fm_past[_fm_n - 1 & 63]-}} in esac)sh";
inline constexpr char kNoteSet[] =
    R"sh(; _fm_file[_fm_n & 63]=${BASH_SOURCE-})sh"
    R"sh(; case $BASH_COMMAND in "set +e"* | "set +o errexit") _fm_lax=1;; )sh"
    R"sh("set -e"* | "set -o errexit") _fm_lax=;; esac)sh";

// Bash reads this text only when a trap has found something. The code 141 is that of a writer whose
// reader has seen enough. The code of a subshell may be ignored, so it reports a failure by a
// signal that is harmless to others.
inline constexpr char kJudge[] = R"sh(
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
  name=${name/_fm_answer }; name=${name// 8[246]>&-}
  [[ ${name%%$'\n'*} != *[!\<]\<\<[!\<]* ]] || name=${name%%$'\n'*}
  name=${name//$'\n'/ }; ((${#name} < 200)) || name=${name::200}...
  test="|| ${_fm_left-$test}"; [[ ${_fm_left-} || -z $_fm_reads ]] || test='&& true'
  local cure=${4-"if that is no failure, write { $name $test; }"}
  [[ $1 != 127 || $name = 'the file '* ]] || cure='to test whether a program exists, use command -v'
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
    last=${_fm_past[at & 63]/_fm_answer }
    [[ $last != @(head*|grep\ -*[qm]*) ]] || _fm_fail "$1" "$4" "$name" \
      "if only a broken pipe has caused that, write { $last && cat >/dev/null; }"
  done
  _fm_fail "$1" "$4" "$name"
}
_fm_on_pipe() { # PIPESTATUS...
  local _fm_i=0 _fm_each
  [[ $BASH_COMMAND != *' _fm_allowed' ]] || return 0
  [[ ${_fm_past[_fm_n & 63]-} != @(*' 82>&-'|case\ *PIPESTATUS*) ]] || return 0
  for _fm_each; do
    ((++_fm_i < $# ? _fm_each != 141 : _fm_each == _fm_not_found)) || continue
    ! _fm_is_ok "$_fm_each" || continue
    (($# > 1)) || _fm_fail "$_fm_each" $_fm_n
    _fm_fail_in_pipe "$_fm_each" $((_fm_i - 1)) $# $_fm_n
  done
}
# The mark 82>&- means that the next command tests PIPESTATUS.
# The DEBUG trap has noted the command a second time, and before that those of a function.
_fm_on_error() { # CODE PIPESTATUS...
  local _fm_i=$((_fm_n - 1)) _fm_caller=${_fm_where[_fm_n & 63]#*:}
  [[ $_fm_lax ]] || set +e
  if _fm_is_ok "$1" || _fm_counts "$1" "$BASH_COMMAND"; then return 0; fi
  [[ $BASH_COMMAND != *' 82>&-' ]] || return 0
  (($1 != 141 || (BASH_SUBSHELL == 0 && ${@: -1} != 0))) || return 0
  (($# == 2)) || _fm_fail_in_pipe "$1" $(($# - 2)) $(($# - 1)) $_fm_i
  [[ $BASH_COMMAND != '( '* ]] || _fm_fail "$1" $_fm_n
  while [[ ${_fm_where[_fm_i & 63]#*:} != "$_fm_caller" ||
    ${_fm_past[_fm_i & 63]} = 'case $? in ' ]]; do
    ((--_fm_i > _fm_n - 64)) ||
      _fm_fail "$1" $_fm_n 'a function' 'if that is no failure, write { CALL && true; }'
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
_fm_on_abort() { # CODE NUMBER_OF_COMMAND
  local file=${_fm_file[$2 & 63]-} name=${_fm_past[$2 & 63]-}
  [[ $- = *u* && -f $file && $file != "$0" && $name != exit?( *) ]] || return 0
  _fm_fail "$1" "$2" "the file $file" \
    'if that line of the file reads an unset variable, write set +u before you source it'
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

// The parts of the EXIT trap. A script that the shell has aborted must not count as a success.
inline constexpr char kExplainAbort[] = R"sh(
[[ $_fm_exit = 0 || $_fm_end ]] || _fm abort $_fm_exit $_fm_at)sh";
inline constexpr char kCheckEnd[] = R"sh(
[[ $_fm_ok != *" $_fm_exit "* || $_fm_end || ${_fm_past[_fm_at & 63]-} = exit?( *) ]] ||
  exit $_fm_code)sh";
inline constexpr char kCloseAndAwait[] = R"sh(
[[ $_fm_ok != *" $_fm_exit "* ]] || { trap - DEBUG; set +f; _fm_await /dev/fd/*; })sh";

// A >( ) may be no child of the shell, so each one holds a pipe open until it ends. A running job
// may hold the input of a >( ) for ever. The arguments are the descriptors to close first.
inline constexpr char kAwait[] = R"sh(
exec 85< <(:); _fm_jobs[$!]= _fm_lender=
_fm_await() {
  local _fm_fd
  [[ -z $(jobs -pr) ]] || return 0
  for _fm_fd in 84 "${@##*/}"; do [[ $_fm_fd = 85 ]] || exec {_fm_fd}>&-; done
  TMOUT= read -ru 85 _fm_fd || :
})sh";

// A plain `wait` would ignore all exit codes. The script itself may have killed a job: code 143.
inline constexpr char kWait[] = R"sh(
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

}  // namespace fanmill::strict_traps

#endif  // FANMILL_LIB_COMMAND_STRICT_TRAPS_H_
