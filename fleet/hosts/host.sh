# shellcheck shell=sh disable=SC2154
# This script acts on another host for `fanmill up`, `add`, `logs`, `doctor`, `prune`, `down` and `run`. They send it
# over ssh, behind lines that set its variables, and read its answers: lines that begin with "@fanmill ". POSIX sh.
#
#   verb         client, start, relay, renew, why, look, log, prune or stop
#   dir          the user's folder for Fanmill's files; empty: they are in ~/.cache/fanmill
#   folder       of the worker of this cluster on this host: CLUSTER/HOST
#   patience     seconds from the first SIGTERM to the second; SIGKILL follows 3 s later
#   controller_host, controller_port  for start, relay and why
#   env_bytes    for start and renew: the length of the file of --remote-env on stdin, behind any key.
#                0 deletes the copy; without a length, it stays
#
# For start, relay and prune:
#   "$@"         the command line, to be run in the home. It has the paths of the default folder
#   program      the folder of the program
#   files        the names of the files in that folder
#   has_archive  the program follows at the end of stdin
#   key_bytes    the length of the key on stdin
#   machine      the processor that the program was built for
#   cluster      the cluster's own address, or its door. If it has changed, a running worker is replaced
#   moves        for start: a running worker is also replaced if its controller or relay has changed
#   kept_pid     for start: this worker stays, whatever its key and its address
#   is_outdated  a running worker is replaced; `old_dir` was its `dir`
#   is_temporary for start: the folder is deleted when the worker has ended
#   addresses    for relay: it listens at the first one that is free
#
# The folder holds the files key, worker ("PID START BOOT"), begun ("CLUSTER CONTROLLER LOG_LINES") and log.
# The file program has "PID PROGRAM".
# With --remote-env, it also holds remote-env and remote-env.path. The program arrives in copy.PID.
# A relay is treated as a worker. Hosts may share a home, and clusters may share hosts: they have only the
# program in common.
controller=$controller_host:$controller_port
client=${SSH_CLIENT:-$SSH_CONNECTION}
client=${client%% *}
newline='
'

# An answer is one line.
answer() {
  line=$*
  printf '\n@fanmill %s\n' "${line%%"$newline"*}"
}
# The rest of the output is a text of any form.
answer_with_text() { # ANSWER TEXT
  answer "$1"
  answer text
  [ -z "$2" ] || printf '%s\n' "$2"
}
fail() {
  answer "failed $*"
  exit 0
}
# attempt WHAT COMMAND...: shows the command's own message if it fails.
attempt() {
  what=$1
  shift
  errors=$("$@" 2>&1) || fail "$what: ${errors%%"$newline"*}$advice"
}

# Sets `base`, its name `shown`, and `here`. Fails if another user could have put a program there, as in /tmp.
locate() { # DIR
  # shellcheck disable=SC2088  # the tilde is text
  case $1 in
    '') base=$HOME/.cache/fanmill shown='~/.cache/fanmill' ;;
    /*) base=${1%/}/fanmill-$(id -u) shown=$base ;;
    *) base=$HOME/${1#\~/}/fanmill-$(id -u) shown=$base ;;
  esac
  here=$base/$folder
  # shellcheck disable=SC3067  # dash, bash and busybox have -O
  [ -z "$1" ] || { [ ! -L "$base" ] && { [ -O "$base" ] || [ ! -e "$base" ]; }; }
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

nap() { sleep 0.1 2>/dev/null || sleep 1; }

# The tasks of a worker end with it.
end_worker() {
  rm -f "$here"/watched.*
  runs || return 0
  # A setup may still be running, with children.
  grep -qs fanmill-worker "/proc/$pid/comm" || kill -TERM "-$pid" 2>/dev/null
  kill "$pid" 2>/dev/null
  tenths=0
  while runs; do
    # A second SIGTERM ends all three processes of a worker. SIGKILL would leave two of them for a while.
    [ $((tenths += 1)) -ne $((patience * 10 + 1)) ] || kill "$pid" 2>/dev/null
    [ "$tenths" -le $((patience * 10 + 30)) ] || kill -9 "$pid" 2>/dev/null
    nap
  done
}

# The worker checks the kernel itself, and `explain` reports its last line.
check_machine() {
  [ "$(uname -m)" = "$machine" ] ||
    fail "its processor is $(uname -m), and this Fanmill was built for $machine"
}

check_exec() {
  echo '#!/bin/sh' >"$here/probe" && chmod +x "$here/probe" || return 0
  "$here/probe"
  code=$?
  rm -f "$here/probe"
  [ "$code" != 126 ] || fail "programs cannot run in $shown: its file system is mounted noexec$advice"
} 2>/dev/null

take_key() { dd bs=1 count="$key_bytes" >"$here/key.new"; }

# A running worker may read both files at any time.
take_remote_env() {
  copy=$here/remote-env
  case ${env_bytes-} in
    '') ;;
    0) [ ! -e "$copy" ] || rm -f "$copy" "$copy.path" ;;
    *)
      umask 077
      dd bs=1 count="$env_bytes" >"$copy.new" && [ "$(wc -c <"$copy.new")" -eq "$env_bytes" ] &&
        mv -f "$copy.new" "$copy" && printf '%s\n' "$copy" >"$copy.new" && mv -f "$copy.new" "$copy.path"
      ;;
  esac
}

free_space() {
  # shellcheck disable=SC2046  # fields
  set -- $(df -Pk "$base" 2>/dev/null | tail -n 1)
  echo "${4:-?} KiB are free"
}

# shellcheck disable=SC2086  # the words are files
sums_in() (cd "$1" && "$sum" $files)

# A cleaner of caches may have deleted single files, and a power cut may have damaged them.
has_program() {
  for file in $files; do [ -x "$base/$program/$file" ] || return 1; done
  sums=$(sums_in "$base/$program") && [ "$sums" = "$(cat "$base/$program/$sum")" ]
} 2>/dev/null

# Prints a line for each second in which the copy has grown. RemoteCalls then keeps waiting.
report_progress() {
  trap 'kill $!; wait; exit' TERM
  while [ -d "$fresh" ] && kill -0 $$; do
    sleep 1 >/dev/null &
    wait
    last_sizes=${sizes-} sizes=$(ls -ln "$fresh")
    [ "$sizes" = "$last_sizes" ] || printf '\n@fanmill-progress\n'
  done
} 2>/dev/null

end_copy() {
  kill "$reporter"
  rm -rf "$fresh"
  wait "$reporter"
} 2>/dev/null

# Each file appears as a whole. Intact files stay, because other hosts with this home may run them.
install_program() {
  sums_in "$fresh" >"$fresh/$sum" && mkdir -p "$base/$program" || return
  for file in $files $sum; do
    old=$base/$program/$file
    [ -x "$old" ] && [ "$("$sum" <"$old")" = "$("$sum" <"$fresh/$file")" ] && continue
    mv -f "$fresh/$file" "$old" || return
  done
}

take_program() {
  fresh=$here/copy.$$
  attempt "cannot create a folder in $shown" mkdir "$fresh"
  report_progress &
  reporter=$!
  trap end_copy EXIT
  trap 'exit 1' HUP PIPE TERM
  attempt "cannot unpack the $role program in $shown ($(free_space))" tar -xf - -C "$fresh"
  attempt "cannot install the $role program in $shown" install_program
  end_copy
  trap - EXIT HUP PIPE TERM
}

delete_broken_copies() {
  for old in "$here"/copy.*; do [ ! -d "$old" ] || rm -rf "$old"; done
} 2>/dev/null

# Puts the program and the key in place. Exits if the program has to be sent first, or if the worker is kept.
prepare() {
  check_machine
  [ -z "$is_outdated" ] || end_outdated_worker
  mask=$(umask)
  umask 077
  delete_broken_copies
  attempt "cannot create a folder in $shown" mkdir -p "$here"
  locate "$dir" || fail "$shown belongs to another user$advice" # it may be new
  check_exec
  if [ -z "$has_archive" ] && ! has_program; then
    answer program
    exit 0
  fi
  attempt "cannot write to $shown" take_key
  attempt "cannot write to $shown" take_remote_env
  [ -z "$has_archive" ] || has_program || take_program
  touch "$base/$program"/* # cleaners delete old files
  if runs && [ "$pid" = "${kept_pid-}" ]; then
    rm -f "$here/key.new"
    answer "started $pid"
    exit 0
  fi
  # An earlier start of this cluster may have had another key.
  if runs && [ "$("$sum" <"$here/key")" != "$("$sum" <"$here/key.new")" ]; then end_worker; fi
  ask_begun
  [ "$its_cluster" = "$cluster" ] || end_worker
  attempt "cannot write to $shown" mv -f "$here/key.new" "$here/key"
}

# Sets `its_cluster`, `its_controller`, and `old_lines`: the length of the log before the last start.
ask_begun() {
  read -r its_cluster its_controller old_lines 2>/dev/null <"$here/begun" ||
    its_cluster=$cluster its_controller=$controller old_lines=0
}

exec_in_home() {
  cd "$HOME" || cd /
  # The paths become absolute, because a setup may change the directory.
  for word; do
    shift
    case $word in .cache/fanmill/*) word=$base/${word#.cache/fanmill/} ;; esac
    set -- "$@" "$word"
  done
  exec "$@"
}

# The process writes its own record before it becomes the worker, so that no worker lacks one.
become_worker() {
  umask "$mask"
  read -r stat </proc/self/stat
  self=${stat%% *}
  ask_start "$self"
  echo "$self $program" >"$here/program"
  echo "$self $started $boot" >"$here/worker" || exit 1
  if command -v setsid >/dev/null; then exec_in_home setsid "$@"; else exec_in_home "$@"; fi
}

# Prints the pid of a new worker, and deletes the folder after its end, unless `end_worker` has taken over. The log
# of a worker that has failed stays for 10 s, because `explain` reads it.
watch_worker() {
  become_worker "$@" >>"$here/log" 2>&1 &
  watched=$here/watched.$!
  : >"$watched"
  echo $!
  exec >/dev/null
  trap '' HUP
  wait $! || for _ in 1 2 3 4 5 6 7 8 9 10; do [ ! -e "$watched" ] || sleep 1; done
  [ ! -e "$watched" ] || { rm -rf "$here" && rmdir "${here%/*}"; }
}

# Sets `pid`.
begin_worker() {
  echo "$cluster $controller $(wc -l 2>/dev/null <"$here/log" || echo 0)" >"$here/begun"
  if [ -n "$is_temporary" ]; then
    pid=$(
      exec </dev/null 2>/dev/null
      watch_worker "$@" &
    )
    return
  fi
  become_worker "$@" </dev/null >>"$here/log" 2>&1 &
  pid=$!
}

# The log stays, unless the folder changes.
end_outdated_worker() {
  if locate "$old_dir"; then
    end_worker
    [ "$old_dir" = "$dir" ] || rm -rf "$here"
  fi
  locate "$dir"
}

start_worker() {
  prepare
  [ -z "$moves" ] || [ "$its_controller" = "$controller" ] || end_worker
  spill_dir=/var/tmp # for large outputs; a container may lack this default
  for word; do [ "$word" != --spill-dir ] || spill_dir=; done
  [ -z "$spill_dir" ] || [ -w "$spill_dir" ] || set -- "$@" --spill-dir "$here"
  runs || begin_worker "$@"
  answer "started $pid"
}

start_relay() {
  prepare
  [ -s "$here/address" ] || end_worker
  if ! runs; then
    if is_blocked; then answer "blocked $client" && return; fi
    rm -f "$here/address"
    for address in $addresses; do
      begin_worker "$@" --listen "$address" --address-file "$here/address"
      while [ ! -s "$here/address" ] && ask_start "$pid" && [ -n "$started" ]; do nap; done
      [ ! -s "$here/address" ] || break
    done
  fi
  if [ -s "$here/address" ]; then answer "listening $(cat "$here/address")"; else report_end; fi
}

# Only bash can open a connection by itself.
can_connect() { command -v bash >/dev/null && command -v timeout >/dev/null; }

# Whether this host cannot connect to the controller.
is_blocked() {
  can_connect || return 1
  # shellcheck disable=SC2016  # variables of that bash
  ! timeout 3 bash -c ': <"/dev/tcp/$0/$1"' "$controller_host" "$controller_port" 2>/dev/null
}

report_end() {
  ask_begun
  answer_with_text ended "$(tail -n "+$((old_lines + 1))" "$here/log" 2>/dev/null | tail -n 10)"
}

# Why a worker that was started does not join.
explain() {
  if ! runs; then
    report_end
  elif is_blocked; then
    answer "blocked $client"
  else
    answer running
  fi
}

# Answers "looked WAY CONTROLLER PID", with the last lines of the log. It tests the address that the worker got
# at its last start, which may be a relay's.
look() {
  way=untested
  ask_begun
  controller_host=${its_controller%:*} controller_port=${its_controller##*:}
  if [ -n "$controller_port" ] && can_connect; then
    if is_blocked; then way=blocked; else way=open; fi
  fi
  runs || pid=
  answer_with_text "looked $way $its_controller $pid" "$(end_of_log | tail -n 5)"
}

# Hosts may share a home, so only the records show which programs run. The jobs of a scheduler and the workers of
# older versions name none. A start touches its program before it writes the record.
may_be_used() { # PROGRAM
  [ "$1" != "$program" ] || return 0
  for key in "$base"/*/key; do [ ! -f "$key" ] || return 0; done
  for record in "$base"/*/*/worker; do
    [ -f "$record" ] || continue
    read -r pid _ <"$record" && read -r its_pid its_program <"${record%/*}/program" || return 0
    [ "$its_pid" = "$pid" ] && [ "$its_program" != "$1" ] || return 0
  done
  ! recent=$(find "$base/$1" -mmin -10) || [ -n "$recent" ]
}

# Sets `freed` and `kept`, in KiB.
delete_old_programs() {
  freed=0 kept=0
  for old in "$base"/fanmill-worker-* "$base"/fanmill-relay-*; do
    size=$(du -sk "$old") || continue
    size=${size%%[!0-9]*}
    if ! may_be_used "${old##*/}" && rm -rf "$old"; then freed=$((freed + size)); else kept=$((kept + size)); fi
  done
} 2>/dev/null

# Answers "pruned FREED KEPT FOLDER" with the output of "$@", which may be empty, or "program FREED KEPT FOLDER".
# It writes nothing if the host has the program, because the disk may be full.
prune() {
  delete_old_programs
  if [ $# != 0 ] && ! has_program; then
    check_machine
    [ -n "$has_archive" ] || { answer "program $freed $kept $shown" && return; }
    umask 077
    attempt "cannot create a folder in $shown" mkdir -p "$here"
    locate "$dir" || fail "$shown belongs to another user$advice"
    take_program
    rmdir "$here" 2>/dev/null
  fi
  answer_with_text "pruned $freed $kept $shown" "$(exec_in_home "$@" </dev/null 2>&1)"
}

end_of_log() { tail -c 1048576 "$here/log" 2>/dev/null; }

boot=
read -r boot 2>/dev/null </proc/sys/kernel/random/boot_id || :
# Some builds of busybox lack cksum.
for sum in cksum md5sum wc; do ! command -v "$sum" >/dev/null || break; done
advice='; name another folder with --host-dir' role=worker
[ -z "${is_temporary-}" ] || advice="; name another folder with 'HOST host-dir=DIR'"
if ! locate "$dir"; then
  [ "$verb" = stop ] || fail "$shown is a link, or belongs to another user$advice"
  answer stopped
  exit 0
fi
case $verb in
  client)
    answer "client $client"
    answer "network $boot $(readlink /proc/self/ns/net 2>/dev/null)"
    ;;
  start) start_worker "$@" ;;
  relay)
    role=relay
    start_relay "$@"
    ;;
  renew)
    attempt "cannot write to $shown" take_remote_env
    answer renewed
    ;;
  why) explain ;;
  look) look ;;
  log) answer_with_text log "$(end_of_log)" ;;
  prune) prune "$@" ;;
  stop)
    end_worker
    delete_broken_copies
    log=$(end_of_log) advice=
    [ ! -e "$here" ] || attempt "cannot delete the key in $shown" rm -rf "$here"
    rmdir "${here%/*}" 2>/dev/null || :
    answer_with_text stopped "$log"
    ;;
esac
