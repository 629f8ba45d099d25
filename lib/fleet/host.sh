# shellcheck shell=sh disable=SC2154
# What `fanmill up`, `add` and `down` do on another host. They send this script over ssh, behind lines that
# set its variables, and read its answers: lines that begin with "@fanmill ". POSIX sh.
#
#   verb         client, start, why or stop
#   folder       of the worker of this cluster on this host: CLUSTER/HOST, below ~/.cache/fanmill
#   patience     seconds from SIGTERM to SIGKILL
#   "$@"         for start: the worker's command line, to be run in the home
#   program      for start: the folder of the program, below ~/.cache/fanmill
#   has_archive  for start: the program follows on stdin, behind the key
#   key_bytes    for start: the length of the key on stdin
#   machine      for start: the processor that the program was built for
#   controller_host, controller_port  for why
#
# The folder holds the files key, worker ("PID START BOOT") and log. Hosts may share a home, and clusters may
# share hosts: they have only the program in common.
base=$HOME/.cache/fanmill
here=$base/$folder
newline='
'

# An answer is one line.
answer() {
  line=$*
  printf '\n@fanmill %s\n' "${line%%"$newline"*}"
}
fail() {
  answer "failed $*"
  exit 0
}
# attempt WHAT COMMAND...: shows the command's own message if it fails.
attempt() {
  what=$1
  shift
  errors=$("$@" 2>&1) || fail "$what: $errors"
}

# Sets `started` to the time when a process began, in the kernel's ticks; empty if it has ended. With the
# pid and the boot of the machine, this names a process for ever.
ask_start() { # PID
  started=
  read -r stat 2>/dev/null <"/proc/$1/stat" || return 0
  # shellcheck disable=SC2086  # fields
  set -- ${stat##*) }
  [ "$1" = Z ] || started=${20}
}

# Whether the worker on record is running. Sets `pid`.
runs() {
  read -r pid start its_boot 2>/dev/null <"$here/worker" || return 1
  case $pid$start in '' | *[!0-9]*) return 1 ;; esac
  [ "$its_boot" = "$boot" ] || return 1
  ask_start "$pid"
  [ -n "$started" ] && [ "$started" = "$start" ]
}

# The tasks of a worker end with it.
end_worker() {
  runs || return 0
  kill "$pid" 2>/dev/null
  tenths=0
  while runs; do
    [ $((tenths += 1)) -le $((patience * 10)) ] || kill -9 "$pid" 2>/dev/null
    sleep 0.1 2>/dev/null || sleep 1
  done
}

# The worker checks the kernel itself, and `explain` reports its last line.
check_machine() {
  [ "$(uname -m)" = "$machine" ] ||
    fail "its processor is $(uname -m), and this Fanmill was built for $machine"
}

take_key() { dd bs=1 count="$key_bytes" >"$here/key.new"; }

free_space() {
  # shellcheck disable=SC2046  # fields
  set -- $(df -Pk "$base" 2>/dev/null | tail -n 1)
  echo "${4:-?} KiB are free"
}

take_program() {
  fresh=$base/$program.$$
  trap 'rm -rf "$fresh"' EXIT
  attempt "cannot create a folder in ~/.cache/fanmill" mkdir "$fresh"
  attempt "cannot unpack the worker program in ~/.cache/fanmill ($(free_space))" tar -xf - -C "$fresh"
  # Another host with the same home may have been faster; then this one lands inside.
  mv "$fresh" "$base/$program"
  rm -rf "$base/$program/$program.$$"
}

# The process writes its own record before it becomes the worker, so that no worker lacks one.
begin_worker() {
  cd "$HOME" || exit 1
  umask "$mask"
  read -r stat </proc/self/stat
  self=${stat%% *}
  ask_start "$self"
  echo "$self $started $boot" >"$here/worker" || exit 1
  if command -v setsid >/dev/null; then exec setsid "$@"; else exec "$@"; fi
}

start_worker() {
  check_machine
  if [ ! -x "$base/$program/start" ] && [ -z "$has_archive" ]; then
    answer program
    return
  fi
  mask=$(umask)
  umask 077
  attempt "cannot create a folder in ~/.cache/fanmill" mkdir -p "$here"
  attempt "cannot write to ~/.cache/fanmill" take_key
  [ -x "$base/$program/start" ] || take_program
  if runs && [ "$(cksum <"$here/key")" = "$(cksum <"$here/key.new")" ]; then
    rm -f "$here/key.new"
    answer "started $pid"
    return
  fi
  end_worker # from an earlier start of this cluster, which had another key
  attempt "cannot write to ~/.cache/fanmill" mv -f "$here/key.new" "$here/key"
  [ -w /var/tmp ] || set -- "$@" --spill-dir "$here" # for large outputs; a container may lack the default
  begin_worker "$@" </dev/null >>"$here/log" 2>&1 &
  answer "started $!"
}

# Whether this host cannot connect to the controller. Only bash can try that by itself.
is_blocked() {
  command -v bash >/dev/null && command -v timeout >/dev/null || return 1
  # shellcheck disable=SC2016  # variables of that bash
  ! timeout 3 bash -c ': <"/dev/tcp/$0/$1"' "$controller_host" "$controller_port" 2>/dev/null
}

# Why a worker that was started does not join.
explain() {
  if ! runs; then
    answer "ended $(tail -n 1 "$here/log" 2>/dev/null)"
  elif is_blocked; then
    answer blocked
  else
    answer running
  fi
}

boot=
read -r boot 2>/dev/null </proc/sys/kernel/random/boot_id || :
case $verb in
  client)
    seen=${SSH_CLIENT:-$SSH_CONNECTION}
    answer "client ${seen%% *}"
    ;;
  start) start_worker "$@" ;;
  why) explain ;;
  stop)
    end_worker
    attempt "cannot delete the key in ~/.cache/fanmill" rm -rf "$here"
    rmdir "${here%/*}" 2>/dev/null || :
    answer stopped
    ;;
esac
