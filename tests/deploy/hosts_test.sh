#!/bin/bash
# fanmill up, add and down with hosts. Here ssh-mock.sh stands in for ssh, so the workers of all hosts run on this
# machine, each in a home of its own; ssh_test.sh has real logins.
#   hosts_test.sh BUILD_DIR
# shellcheck disable=SC2317  # functions that `check` and `trap` call
set -euo pipefail
bin=$(cd "$1/bin" && pwd)
here=$(cd "$(dirname "$0")" && pwd)
work=$(mktemp -d)
own=127.$((64 + ($$ >> 16 & 63))).$(($$ >> 8 & 255)).$(($$ & 255)) # no other process uses this address
export FANMILL_STATE=$work/state MOCK_HOMES=$work/homes MOCK_CLIENT=$own PATH=$bin:$PATH
unset FANMILL_CONTROLLER FANMILL_KEY
mock=(--ssh "$here/ssh-mock.sh")

# Prints PID START BOOT for each worker.
workers() { cat "$MOCK_HOMES"/*/.cache/fanmill/*/*/worker "$work"/scratch/*/*/*/worker 2>/dev/null || :; }
cleanup() {
  fanmill down --now >/dev/null 2>&1 || :
  { workers; cat "$work"/*/pids 2>/dev/null; } | awk '{print $1}' | xargs -r kill -9 2>/dev/null || :
  rm -rf "$work"
}
trap cleanup EXIT

failed=0
check() { # check WHAT CONDITION...
  local what=$1
  shift
  if "$@"; then echo "ok: $what"; else echo "FAILED: $what"; cat "$work/said"; failed=1; fi
}
# code_of CODE COMMAND...: whether it ends with that code; what it said is in $work/said.
code_of() {
  local wanted=$1 code=0
  shift
  "$@" >"$work/said" 2>&1 || code=$?
  [ "$code" = "$wanted" ] || { echo "(exit code $code)"; return 1; }
}
says() { grep -qF -- "$1" "$work/said"; }
ready() { fanmill status | awk '$1 == "worker" && $3 == "ready"' | wc -l; }
# alive PID...: how many of these processes have not ended.
alive() {
  local pid count=0
  for pid in "$@"; do
    case $(cut -d' ' -f3 "/proc/$pid/stat" 2>/dev/null) in '' | Z) ;; *) count=$((count + 1)) ;; esac
  done
  echo "$count"
}

shells=()
for shell in tcsh fish; do
  if command -v "$shell" >/dev/null; then shells+=("${shell}1"); else echo "skipped: there is no $shell"; fi
done

# What cannot be a host is refused before anything starts.
printf '\357\273\277# nodes\r\n\r\nn1 slots=2\r\nn2 # a comment\r\n' >"$work/windows"
printf 'n1\nn2 slots=0\n' >"$work/no-slots"
check "a host that is listed twice is refused" code_of 2 fanmill up n1 --hosts "$work/windows"
check "with its line" says "line 3 of $work/windows: the host n1 is listed twice"
check "slots=0 is refused" code_of 2 fanmill up --hosts "$work/no-slots"
check "with its line as well" says "line 2 of $work/no-slots: 'slots=0' of the host n2"
check "an option is no host" code_of 2 fanmill up -- -oProxyCommand=x
check "a missing ssh is named" code_of 5 fanmill up n1 --ssh no-such-ssh
check "with what to do" says "install ssh"
check "without any host there is no cluster" code_of 5 fanmill up "${mock[@]}" unknown stranger a@password behind-jump
check "an unknown host is named" says "unknown: no host has this name"
check "so is an unknown host key" says "stranger: its host key is not known here; to check and accept it: ssh stranger"
check "so is a missing key for the login" says "a@password: it does not accept a login without a password"
check "so is a machine in between" says "pass this machine's address with --address"
check "every address is no address" code_of 5 fanmill up --address 0.0.0.0 --port 0
check "with what to pass instead" says "name one address of this machine"
check "nothing was started" test ! -e "$FANMILL_STATE/pids"
fanmill up --dry-run --json --address "$own" n1 >"$work/plan"
check "a dry run shows all command lines" test "$(grep -c '"argv"' "$work/plan")" = 4

# One host is off; a file from Windows; every login shell; greetings.
check "the others work if a host is off" code_of 6 \
  fanmill up --no-restart "${mock[@]}" off alice@n3 "${shells[@]}" --hosts "$work/windows"
check "that host is named" says "off: connect to host off port 22: No route to host"
check "so are those that are ready" says "n1: ready (2 slots)"
count=$((3 + ${#shells[@]}))
check "all others are ready" test "$(ready)" = "$count"
workers >"$work/before"
check "other commands need neither address nor key" test \
  "$(seq 10 | fanmill submit --wait echo {} | sort -n | tr '\n' ' ')" = "1 2 3 4 5 6 7 8 9 10 "
fanmill up --dry-run --json >"$work/plan"
check "a dry run shows the hosts on record" test "$(grep -c '"host"' "$work/plan")" = $((count + 1))
check "and no worker on this machine" test "$(grep -c worker-1 "$work/plan")" = 0
check "typed again, it tries the missing host" code_of 6 fanmill up
check "and starts nothing twice" cmp "$work/before" <(workers)

read -r victim _ <"$(ls "$MOCK_HOMES"/n1/.cache/fanmill/*/n1/worker)"
kill -9 "$victim"
while [ "$(ready)" = "$count" ]; do sleep 0.05; done
: >"$MOCK_HOMES/off.on"
check "a host that was restarted is added" code_of 0 fanmill add n1
check "typed again, all that is missing starts" code_of 0 fanmill up
check "also the host that was off" test "$(ready)" = $((count + 1))

check "a misspelled host is missing" code_of 6 fanmill add n1 unknown
check "drain refuses a name that is not on record" code_of 2 fanmill drain unknown n9
check "and changes nothing" code_of 6 fanmill up
check "drain drops a host that has no worker" code_of 0 fanmill drain unknown
check "so that none is missing" code_of 0 fanmill up

check "workers start on this machine too" code_of 0 fanmill up --workers 2
check "and are ready when up returns" test "$(ready)" = $((count + 3))
check "they leave" code_of 0 fanmill drain worker-1 worker-2

# Without a key a cluster is for this machine alone.
export FANMILL_STATE=$work/keyless
check "a cluster without a key comes up" code_of 0 fanmill up --no-key --address "$own" --port 0
check "it takes no hosts" code_of 5 fanmill add "${mock[@]}" n1
check "and says why" says "the running cluster has no key"
check "it ends" code_of 0 fanmill down

# Another cluster on the same hosts, on the next free ports.
export FANMILL_STATE=$work/second
check "a second cluster finds its place" code_of 0 fanmill up "${mock[@]}" n1 n2
check "and says where" says "port 21000 is in use; this cluster uses ports 22000 to 22999"
check "its ventilator and sink stay within them" test \
  "$(grep -ho 'tcp://[0-9.]*:[0-9]*' "$FANMILL_STATE"/log/{ventilator,sink,controller}.log | sort -u | grep -cv ':22[0-9]*$')" = 0
check "it goes down" code_of 0 fanmill down
check "and leaves no key" test -z "$(find "$MOCK_HOMES/n2" -name key -newer "$work/second/id")"
check "down can be repeated" code_of 0 fanmill down
export FANMILL_STATE=$work/state
check "the first cluster has all its workers" test "$(ready)" = $((count + 1))

# This machine is restarted, and a host is off again.
awk '{print $1}' "$FANMILL_STATE/pids" | xargs kill -9 2>/dev/null || : # the drained workers have ended
mapfile -t left < <(workers | cut -d' ' -f1)
rm "$MOCK_HOMES/off.on"
check "down ends the workers without a controller" code_of 6 fanmill down
check "and reports that" says "no controller is running"
check "but for the host that is off" test "$(alive "${left[@]}")" = 1
check "which is named" says "workers may still be running on: off"
check "a cluster without it comes up" code_of 0 fanmill up --fresh
check "on this machine" test "$(ready)" = 1
: >"$MOCK_HOMES/off.on"
check "the next down reaches that host too, and misses no worker of the time before" code_of 0 fanmill down
check "and no worker is left" test "$(alive "${left[@]}")" = 0
check "nor a key" test -z "$(find "$MOCK_HOMES" -name key)"

# Lists of hosts, and their settings.
export FANMILL_STATE=$work/settings
mkdir -p "$work/project" "$work/spill"
ln -s "$here/ssh-mock.sh" "$work/project/login"
setup="cd /
export MARK='set up'"
up_in_project() { (cd "$work/project" && fanmill up --ssh ./login "$@"); }
check "a list of hosts comes up with a setup" code_of 0 \
  up_in_project 's[1-2]:3' --setup "$setup" --spill-dir "$work/spill" --host-dir "$work/scratch"
check "two names of one machine are reported" says "s1 and s2 seem to be the same machine"
# shellcheck disable=SC2016  # a variable of the task
marks() { fanmill submit --wait --array 1-20 -- sh -c 'echo "$MARK"' sh {} | sort -u; }
check "tasks see the setup" test "$(marks)" = "set up"
check "the hosts' files are in the named folder" test ! -e "$MOCK_HOMES/s1/.cache"
settings_of() { tr '\0' ' ' <"/proc/$1/cmdline"; }
read -r victim _ <"$(ls "$work"/scratch/*/*/s1/worker)"
before=$(settings_of "$victim")
check "the worker gets its options" grep -qF -- "--slots 3 --close $work/settings --spill-dir $work/spill" <<<"$before"
kill -9 "$victim"
check "a restarted host is added from another directory" code_of 0 fanmill add s1
read -r victim _ <"$(ls "$work"/scratch/*/*/s1/worker)"
check "with all its settings" test "$(settings_of "$victim")" = "$before"
check "new settings leave a running worker alone" code_of 0 fanmill add --slots 5 s1
check "the message names the commands" says "To change them: "
commands=$(sed -n '/To change them: /,/^fanmill: s1: ready/p' "$work/said" | sed '$d; s/.*To change them: //')
check "these commands work" code_of 0 sh -c "$commands"
check "and change the slots" says "s1: ready (5 slots)"
check "a new host is added" code_of 0 fanmill add s3
check "with the setup of the others" says "new hosts get the settings of the other hosts"
check "a setup fails" code_of 6 fanmill add --setup 'echo first line; echo no such module >&2; false' s4
check "with its output" says "s4: its worker ended: first line | no such module | the commands of --setup failed"
check "a host's log is shown" code_of 0 fanmill logs --host s2
check "with the worker's lines" says 'event=started version='
check "so is a local log" code_of 0 fanmill logs sink
check "an unknown name has no log" code_of 2 fanmill logs --host s9
check "the cluster goes down from another directory" code_of 0 fanmill down
check "no key stays in the named folder" test -z "$(find "$work/scratch" -name key)"
check "a host's log is shown after down" code_of 0 fanmill logs --host s2
check "up to its end" says 'event=left'
echo 'of a job' >"$FANMILL_STATE/log/job-7_1.log"
check "so is a job's log" test "$(fanmill logs --host 7_1) $(fanmill logs slurm-7_1)" = "of a job of a job"
check "all logs are listed" test "$(fanmill logs | grep -cxE '7_1|s[1-4]|controller')" = 6

export FANMILL_STATE=$work/later
check "a host comes up" code_of 0 fanmill up "${mock[@]}" t1
check "the running cluster gets a new worker option" code_of 0 fanmill up --serve no
check "which its worker does not take" says "t1: its running worker keeps its settings"
check "the cluster stops and starts" code_of 0 sh -c 'fanmill down && fanmill up'
read -r victim _ <"$(ls "$MOCK_HOMES"/t1/.cache/fanmill/*/t1/worker)"
check "the next worker has the option" grep -qF -- "--serve no" <<<"$(settings_of "$victim")"
check "the cluster stops" code_of 0 fanmill down
export FANMILL_STATE=$work/state

# Hosts that share one home.
export MOCK_HOME=shared
check "hosts may share a home" code_of 0 fanmill up "${mock[@]}" n1 n2 n3
check "each has a worker" test "$(ready)" = 3
fanmill submit -- sh -c ": >'$work/begun'; exec sleep 1000" ::: 1 >/dev/null
until [ -e "$work/begun" ]; do sleep 0.01; done
fanmill down 2>"$work/first" &
first=$!
until grep -q 'to stop it now: fanmill down' "$work/first"; do sleep 0.01; done
check "down --now stops the task that another down waits for" code_of 0 fanmill down --now
wait "$first" || { cat "$work/first"; echo "FAILED: the first down"; failed=1; }
check "the program came once" test "$(find "$MOCK_HOMES/shared/.cache/fanmill" -name start | wc -l)" = 1
check "the cluster starts without workers" code_of 0 fanmill up --fresh --workers 0 --address "$own"
check "and names the batch, which no part has counted yet" says " continues; to drop it"
check "it ends" code_of 0 fanmill down
exit $failed
