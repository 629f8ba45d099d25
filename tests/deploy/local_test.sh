#!/bin/bash
# deploy/local.sh with the real executables: up, down, what is left when up fails, and that nobody
# else's process is taken for one of the cluster's.
#   local_test.sh BUILD_DIR
set -euo pipefail
bin=$(cd "$1/bin" && pwd)
root=$(cd "$(dirname "$0")/../.." && pwd)
work=$(mktemp -d)
export FANMILL_LOCAL_TEST=$work # whatever was started bears it
stranger=
cleanup() {
  [ -z "$stranger" ] || kill "$stranger" 2>/dev/null || :
  bearers | xargs -r kill -9 2>/dev/null || :
  rm -rf "$work"
}
trap cleanup EXIT

# The processes of the clusters of this test.
bearers() {
  local environ
  { grep -lasF "FANMILL_LOCAL_TEST=$work" /proc/[0-9]*/environ || :; } | while read -r environ; do
    pid=${environ#/proc/}
    pid=${pid%/environ}
    if [ "$pid" != $$ ] && [ "$pid" != "$stranger" ] && [ "$(cat "/proc/$pid/comm" 2>/dev/null)" != bash ] &&
      tr '\0' ' ' <"/proc/$pid/cmdline" 2>/dev/null | grep -q fanmill-; then
      echo "$pid"
    fi
  done
}
none_left() { [ -z "$(bearers)" ]; }

failed=0
check() { # check WHAT CONDITION...
  local what=$1
  shift
  if "$@"; then echo "ok: $what"; else echo "FAILED: $what"; failed=1; fi
}
# code_of CODE COMMAND...: whether it ends with that code; what it said is in $work/said.
code_of() {
  local wanted=$1 code=0
  shift
  "$@" >"$work/said" 2>&1 || code=$?
  [ "$code" = "$wanted" ] || { cat "$work/said"; echo "(exit code $code)"; return 1; }
}

# A tree of its own, whose executables can be replaced.
mkdir -p "$work/tree/build/bin"
cp -r "$root/deploy" "$work/tree/deploy"
ln -s "$bin"/fanmill-* "$work/tree/build/bin/"
cp "$bin/fanmill" "$work/tree/build/bin/" # it looks for the others beside itself
mkdir "$work/disk"
ln -s disk "$work/link" # as a home directory on another disk
state=$work/link/state
local_sh=$work/tree/deploy/local.sh
up=("$local_sh" up -w 2 -n 1 -l 127.0.0.1:0 -d "$state")
down=("$local_sh" down -d "$state")

sleep 1000 &
stranger=$!

check "a cluster comes up" code_of 0 "${up[@]}"
check "it has a key" test -s "$state/cluster.key"
check "it works" test "$(FANMILL_STATE=$state "$bin/fanmill" submit --wait --array 1-3 -- echo | sort | tr '\n' ' ')" = "1 2 3 "
cp "$state/pids" "$work/pids"
check "typed again, it is fine" code_of 0 "${up[@]}"
check "and starts nothing twice" cmp "$state/pids" "$work/pids"
awk '$3 == "sink" || $3 == "worker-2" {print $1}' "$state/pids" | xargs kill -9
check "typed again, it starts what is missing" code_of 0 "${up[@]}"
check "which is what was missing" test "$(awk '{print $3}' "$state/pids" | sort | tr '\n' ' ')" = \
  "controller sink ventilator worker-1 worker-2 "
check "typed without their number, it counts the workers" code_of 0 "$bin/fanmill" up --state "$state"
check "which are still two" grep -q 'with 2 workers here' "$work/said"
echo "$stranger 1 worker-9" >>"$state/pids"
FANMILL_STATE=$state "$bin/fanmill" submit --hold --array 1-3 -- echo {} >"$work/batch"
check "it goes down" code_of 0 "${down[@]}"
check "and names the batch that has tasks left" grep -qF "batch 2 has 3 tasks left" "$work/said"
check "nothing of it is left" none_left
check "a stranger with a pid on record lives" kill -0 "$stranger"

check "down can be repeated" code_of 0 "$bin/fanmill" down --state "$state"
echo "$stranger 1 controller" >"$state/pids"
check "a stranger with a pid on record hinders nobody" code_of 0 "${up[@]}"
check "and the batch continues" grep -qF "batch 2 continues (tasks left: 3)" "$work/said"
FANMILL_STATE=$state "$bin/fanmill" cancel 2
check "that one goes down too" code_of 0 "${down[@]}"

# A shutdown that waits for a task, and then everything is killed.
code_of 0 "${up[@]}"
FANMILL_STATE=$state "$bin/fanmill" submit -- sleep 1000 ::: 1 >"$work/batch"
"${down[@]}" 2>"$work/said" &
ending=$!
until grep -q 'waiting for 1 running task' "$work/said"; do sleep 0.01; done
check "down names the command that stops the task" grep -qF "to stop it now: fanmill down --state $state --now" "$work/said"
kill "$ending" # it would restart the servers
wait "$ending" || :
awk '{print $1}' "$state/pids" | xargs kill -9 2>/dev/null || : # an idle worker may have ended
check "a shutdown that was cut short is ended by the next start" code_of 0 "${up[@]}"
check "which is a cluster" code_of 0 env FANMILL_STATE="$state" "$bin/fanmill" submit --wait -- true ::: 1
check "that goes down" code_of 0 "${down[@]}" --now

# This machine is restarted.
code_of 0 "${up[@]}"
awk '{print $1}' "$state/pids" | xargs kill -9
sed -i 's/[0-9]*$/1/' "$state/pids" # the boot
check "a cluster comes up after a restart of the machine" code_of 0 "${up[@]}"
check "and down does not miss the workers of the time before" code_of 0 "${down[@]}" --now

# Whoever changes their mind does not wait until all of them are there.
"$local_sh" up -w 200 -n 1 -l 127.0.0.1:0 -d "$state" >"$work/said" 2>&1 &
starting=$!
while kill -0 "$starting" 2>/dev/null && ! grep -qs worker-3 "$state/pids"; do sleep 0.01; done
kill "$starting"
code=0
wait "$starting" || code=$?
check "a start that is stopped ends as such" test "$code" = 143
check "it has not started all of them" test ! -e "$state/log/worker-200.log"
check "and leaves nothing" none_left
"$local_sh" up -w 200 -n 1 -l 127.0.0.1:0 -d "$state" >"$work/said" 2>&1 &
starting=$!
while kill -0 "$starting" 2>/dev/null && ! grep -qs worker-3 "$state/pids"; do sleep 0.01; done
kill -9 "$starting"
wait "$starting" || :
until flock -n "$state/fleet.lock" true; do sleep 0.01; done # until its children have stopped starting
check "nor has one that is killed" test ! -e "$state/log/worker-200.log"
until none_left; do bearers | xargs -r kill -9 2>/dev/null || :; done

# A start is stopped while its first worker runs a task of a batch that continues. The second worker never joins.
held_up=("$local_sh" up --no-key -n 1 -l 127.0.0.1:0 -d "$work/held")
code_of 0 "$work/tree/build/bin/fanmill" up --no-key --workers 0 --listen 127.0.0.1:0 --state "$work/held"
"$bin/fanmill" submit --start-timeout 1ms --controller "$(cat "$work/held/address")" \
  --shell "test -e {} || { echo \$\$ >{}; exec sleep 1000; }" ::: "$work/task" >"$work/batch"
code_of 0 "$local_sh" down -d "$work/held"
rm "$work/tree/build/bin/fanmill-worker"
printf '#!/bin/sh\ncase $* in *worker-2*) exec sleep 1000 ;; esac\nexec "%s" "$@"\n' "$bin/fanmill-worker" \
  >"$work/tree/build/bin/fanmill-worker"
chmod +x "$work/tree/build/bin/fanmill-worker"
"${held_up[@]}" -w 2 >"$work/said" 2>&1 &
starting=$!
while kill -0 "$starting" 2>/dev/null && [ ! -s "$work/task" ]; do sleep 0.01; done
kill "$starting"
wait "$starting" || :
check "a start that is stopped leaves no worker that had a task" none_left
check "and no task" test ! -e "/proc/$(cat "$work/task")"
check "the worker was not killed" grep -q 'event=left' "$work/held/log/worker-1.log"
ln -sf "$bin/fanmill-worker" "$work/tree/build/bin/"
code_of 0 "${held_up[@]}" -w 1
check "the task runs again at the next start" code_of 0 "$bin/fanmill" wait 1 --controller "$(cat "$work/held/address")"
code_of 0 "$local_sh" down -d "$work/held" --now

# Programs that are installed, and a port of one's own: a second cluster beside one on the usual ports.
mkdir "$work/elsewhere"
cp -r "$root/deploy" "$work/elsewhere/deploy"
own=127.$((64 + ($$ >> 16 & 63))).$(($$ >> 8 & 255)).$(($$ & 255)) # no other process uses this address
check "a cluster comes up from the PATH" code_of 0 env PATH="$bin:$PATH" \
  "$work/elsewhere/deploy/local.sh" up --no-key -n 1 -l "$own:21200" -d "$work/own"
check "and takes none of the usual ports" test "$(grep -l ':2100[0-9]' "$work/own/log/"*.log | wc -l)" = 0
own_up=("$bin/fanmill" up --no-key --state "$work/own")
check "a running cluster does not move" code_of 2 "${own_up[@]}" --port 21300
check "and up says where it is" grep -qF "is running at $own:21200, not at $own:21300" "$work/said"
check "its own place may be named again" code_of 0 "${own_up[@]}" --address "$own" --port 21200
"$bin/fanmill" shutdown --controller "$own:21200" 2>"$work/said"
check "it comes up right after a shutdown" code_of 0 "${own_up[@]}"
awk '{print $1}' "$work/own/pids" | xargs kill -9
until none_left; do sleep 0.01; done
sed -i 's/[0-9]*$/1/' "$work/own/pids" # the boot
check "a start may fail" code_of 5 "${own_up[@]}" --timeout 1us
code_of 0 "${own_up[@]}" --dry-run
check "and the next one plans the same address" grep -qF -- "--listen $own:21200" "$work/said"
check "it comes up after a crash" code_of 0 "${own_up[@]}"
check "at the address that it had" test "$(cat "$work/own/address")" = "$own:21200"
check "it goes down as well" code_of 0 "$local_sh" down -d "$work/own"

rm "$work/tree/build/bin/fanmill-sink"
printf '#!/bin/sh\necho "there is no disk" >&2\nexit 5\n' >"$work/tree/build/bin/fanmill-sink"
chmod +x "$work/tree/build/bin/fanmill-sink"
check "up fails where a part does not stay up" code_of 5 "${up[@]}"
check "it says which, and why" grep -q 'sink exited unexpectedly; .* The last line is: there is no disk$' "$work/said"
check "also if no worker waits for that part" code_of 5 "$work/tree/build/bin/fanmill" up --workers 0 \
  --listen 127.0.0.1:0 --state "$state"
check "what was started before is stopped" none_left
check "no record of it is left" test ! -e "$state/pids"
check "there is nothing to go down" code_of 5 "${down[@]}"

# The folder that the scripts and the daemons take when nobody says which.
default_is() { # default_is FOLDER VARIABLE...
  local folder=$1
  shift
  "${clean[@]}" "$@" "$local_sh" --help | grep -qF "(default: $folder)" &&
    "${clean[@]}" "$@" "$bin/fanmill-controller" --help | tr -d "\n " | grep -qF "(default:$folder;environment:"
}
clean=(env -u FANMILL_STATE -u XDG_STATE_HOME HOME=/h)
for given in "/h/.local/state/fanmill" "/x/fanmill XDG_STATE_HOME=/x" \
  "/h/.local/state/fanmill XDG_STATE_HOME=x"; do
  # shellcheck disable=SC2086  # words
  check "the default state is ${given%% *}" default_is $given
done
exit $failed
