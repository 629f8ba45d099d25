#!/bin/bash
# A cluster of fanmill up repairs itself, survives other login nodes, and remembers its options.
# ssh-mock.sh stands in for ssh: a host named off1 is reachable while the file off1.on exists.
#   restart_test.sh BUILD_DIR
# shellcheck disable=SC2317  # functions that `check` and `trap` call
set -euo pipefail
bin=$(cd "$1/bin" && pwd)
here=$(cd "$(dirname "$0")" && pwd)
work=$(mktemp -d)
own=127.$((64 + ($$ >> 16 & 63))).$(($$ >> 8 & 255)).$(($$ & 255)) # no other process uses this address
state=$work/state
export FANMILL_STATE=$state MOCK_HOMES=$work/homes MOCK_CLIENT=$own PATH=$bin:$PATH
unset FANMILL_CONTROLLER FANMILL_KEY
mkdir "$MOCK_HOMES"
cd "$work"
journals=

cleanup() {
  fanmill down --now >/dev/null 2>&1 || :
  cat "$MOCK_HOMES"/*/.cache/fanmill/*/*/worker "$state"/{supervisor,pids} 2>/dev/null | cut -d' ' -f1 |
    xargs -r kill -9 2>/dev/null || :
  rm -rf "$work" "$journals"
}
trap cleanup EXIT

failed=0
check() { # check WHAT CONDITION...
  local what=$1
  shift
  if "$@"; then echo "ok: $what"; else echo "FAILED: $what"; cat said; failed=1; fi
}
# code_of CODE COMMAND...: whether it ends with that code. Its output is in the file `said`.
code_of() {
  local wanted=$1 code=0
  shift
  "$@" >said 2>&1 || code=$?
  [ "$code" = "$wanted" ] || { echo "(exit code $code)"; return 1; }
}
soon() { # soon CONDITION...
  local deadline=$((SECONDS + 40))
  until "$@"; do
    [ "$SECONDS" -lt "$deadline" ] || return 1
    sleep 0.1
  done
}
says() { grep -qE -- "$1" said; }
shows() { fanmill status >said 2>&1 && says "$1"; }
ready_are() { [ "$(fanmill status 2>said | awk '$1 == "worker" && $3 == "ready" {print $7}' | sort | xargs)" = "$*" ]; }
restarts_are() { shows '' && [ "$(grep -c "^Restarted: $1 " said)" = "$2" ]; } # NAME COUNT
lines_are() { [ "$(wc -l 2>/dev/null <"$1")" = "$2" ]; }                        # FILE COUNT
pid_of() { awk -v name="$1" '$3 == name {print $1}' "$state/pids"; }
worker_on() { cut -d' ' -f1 "$MOCK_HOMES/$1"/.cache/fanmill/*/"$1"/worker; }
keeper() { cut -d' ' -f1 "$state/supervisor"; }
has_ended() { case $(cut -d' ' -f3 "/proc/$1/stat" 2>/dev/null) in '' | Z) ;; *) return 1 ;; esac; }
kill_all() {
  local pid pids
  mapfile -t pids < <(cut -d' ' -f1 "$state/pids")
  kill -9 "${pids[@]}" 2>/dev/null || :
  for pid in "${pids[@]}"; do soon has_ended "$pid"; done
}
# Starts one task, which runs until the file NAME.go exists. It writes a line for each start to NAME.
begin_task() { # NAME
  batch=$(fanmill submit --shell 'echo >>{}; until [ -e {}.go ]; do sleep 0.1; done' ::: "$work/$1")
  soon lines_are "$1" 1
}
task_ran_once() { : >"$1.go" && code_of 0 fanmill wait "$batch" --timeout 40s && lines_are "$1" 1; }

# The host reports an address of this machine that is no loopback address, if there is one.
outer=$(hostname -I 2>/dev/null | cut -d' ' -f1) || :
if [ -n "$outer" ]; then
  check "a loopback address is refused for a host" code_of 2 \
    env MOCK_CLIENT="$outer" fanmill up --ssh "$here/ssh-mock.sh" --address localhost n1
  check "as such" says "localhost is a loopback address .* pass $outer"
fi

# All servers die twice while a host runs a task. The other host is off.
check "a host is missing" code_of 6 fanmill up --ssh "$here/ssh-mock.sh" --slots 1 --durability os n1 off1
check "status names it, with the reason" shows '^Problem: host off1: .*No route to host'
check "so does its JSON" grep -q '{"name":"off1","state":"failed","reason":"[^"]*No route' <(fanmill status --json)
begin_task night
for round in 1 2; do
  kill_all
  check "the servers start again by themselves" soon restarts_are sink "$round"
done
check "the task runs once" task_ran_once night
: >"$MOCK_HOMES/off1.on"
kill -9 "$(worker_on n1)"
check "a dead worker and a late host come back" soon restarts_are '\(n1\|off1\)' 2
check "with their slots" shows '^worker .* ready +1 .* off1$'
check "status marks the dead worker" says '^worker .* gone .* n1 \(died: '

# Each process of the supervisor replaces the other.
first=$(keeper)
kill -9 "$first"
is_replaced() { [ "$(keeper)" != "$first" ] && pgrep -P "$(keeper)" >child; }
check "the supervisor replaces its parent" soon is_replaced
kill -9 "$(cat child)" "$(pid_of ventilator)"
check "and its child" soon restarts_are ventilator 3

# Workers that leave on purpose stay away, while one that dies at the same time comes back.
check "workers start here too" code_of 0 fanmill up --workers 3 --slots 1 --setup 'export PREPARED=yes'
check "other settings for running workers get a notice" code_of 0 fanmill up --workers 3 --slots 5
check "which names the cure" says 'keep their earlier settings.*fanmill drain'
check "workers are drained" code_of 0 fanmill drain n1 worker-1
check "status marks them" shows '^worker .* drained .* n1$'
kill "$(pid_of worker-2)" "$(worker_on off1)"
check "a host whose worker has left is shown" soon shows '^Problem: host off1: .* has left'
check "and is on record" soon lines_are "$state/left" 2
kill -9 "$(pid_of worker-3)"
check "only the dead worker comes back" soon restarts_are worker-3 1
check "and no other" soon ready_are worker-3
# shellcheck disable=SC2016  # a variable of the task
check "it has the setup" test "$(fanmill submit --wait --shell 'echo $PREPARED' ::: 1 | cut -c1-3)" = yes
check "and the new slots" shows '^worker .* ready +5 .* worker-3$'

# Another login node sees the files, but none of the processes.
cp "$state/pids" pids
cp "$state/cluster.key" key
sed -i 's/[0-9]*$/1/' "$state/pids" # the boot
for command in up down 'add n1'; do
  # shellcheck disable=SC2086  # words
  check "$command on a machine of the same name changes nothing" code_of 5 fanmill $command
done
check "and names the machine" says "is running on another machine, $(hostname), at $own"
cp pids whole && mv whole "$state/pids" # The supervisor must not read half a file.
first=$(keeper)
check "the cluster shuts down" code_of 0 fanmill shutdown
check "the controller leaves its mark" test -e "$state/controller/shut_down"
check "the supervisor ends too" soon has_ended "$first"
check "and has started no controller" soon has_ended "$(awk '$3 == "controller" {print $1}' pids)"
check "nor any other part" cmp pids "$state/pids"
echo login1 >"$state/machine"
check "up changes nothing if the cluster's machine does not reply" code_of 5 fanmill up
check "and names the machine and the cure" says 'another machine, login1\..* delete the file .*/machine'
check "nor does down" code_of 5 fanmill down
rm "$state/machine"

# After down, up uses the same hosts and options.
check "down ends the cluster" code_of 0 fanmill down
check "and prints the command that continues it" says 'continue its batches: fanmill up$'
check "a plain up starts it again" code_of 0 fanmill up --workers 0 --no-restart
check "and names what it remembers" says 'remembered: off1 --slots 5 --setup .* --durability os.*--fresh'
check "only that host has a worker" ready_are off1
check "the key is new" test "$(cat key)" != "$(cat "$state/cluster.key")"
check "--no-restart starts no supervisor" test ! -e "$state/supervisor"

# This machine restarts.
begin_task crash
cp "$state/cluster.key" key
kill_all
sed -i 's/[0-9]*$/1/' "$state/pids"
check "a start may fail" code_of 5 fanmill up --timeout 1us
check "the next one succeeds" code_of 0 fanmill up
check "with the same key" cmp key "$state/cluster.key"
check "so the task runs once" task_ran_once crash
check "a cluster keeps its options" code_of 5 fanmill up --fresh
check "until it has ended" code_of 0 fanmill down
check "then --fresh forgets the options" code_of 0 fanmill up --fresh --listen "$own:0"
check "and the hosts" ready_are worker-1

# The machine has lost the cluster's address. No command connects to it.
echo 192.0.2.1:21000 >"$state/address"
check "up reports an address that is gone" code_of 5 fanmill up
check "by name" says 'address 192.0.2.1 is gone'
check "down stops such a cluster" code_of 0 fanmill down

starts=()
for name in a b c; do
  fanmill up --state "$work/$name" --address "$own" >"$name.said" 2>&1 &
  starts+=($!)
done
for pid in "${starts[@]}"; do check "clusters that start at once find different ports" wait "$pid"; done
for name in a b c; do check "and each stops" code_of 0 fanmill down --state "$work/$name"; done

# The directory is on NFS. That library cannot be loaded beside a sanitizer.
if [ -e "$bin/libdiskfault.so" ] && ! ldd "$bin/fanmill" | grep -q 'lib[at]san'; then
  mkdir nfs
  state=$work/nfs/state
  export FANMILL_STATE=$state FAULT_DIR=$work/nfs FAULT_TYPE=0x6969 FAULT_CALL=none
  check "a cluster starts on NFS" code_of 0 env LD_PRELOAD="$bin/libdiskfault.so" fanmill up --listen "$own:0"
  check "and names the local directory" says 'stored on this machine, in /var/tmp/fanmill-'
  journals=$(sed -n 's/.*stored on this machine, in //p' said)
  kill -9 "$(pid_of sink)"
  check "a new sink uses it too" code_of 0 fanmill submit --wait true ::: 1
  check "and so does verify" code_of 0 fanmill verify 1
else
  echo "skipped: this build has no usable libdiskfault.so; ./test chaos builds it"
fi
exit $failed
