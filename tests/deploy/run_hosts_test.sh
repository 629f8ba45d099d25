#!/bin/bash
# fanmill run --hosts runs the tasks on the hosts, and leaves nothing behind. ssh-mock.sh stands in for ssh.
#   run_hosts_test.sh BUILD_DIR
# shellcheck disable=SC2317,SC2016  # `check` and `trap` call the functions, and tasks expand the variables
set -euo pipefail
bin=$(cd "$1/bin" && pwd)
here=$(cd "$(dirname "$0")" && pwd)
work=$(mktemp -d)
own=127.$((64 + ($$ >> 16 & 63))).$(($$ >> 8 & 255)).$(($$ & 255)) # no other process uses this address
export FANMILL_STATE=$work/state MOCK_HOMES=$work/homes MOCK_CLIENT=$own PATH=$bin:$PATH TMPDIR=$work/tmp
export FANMILL_CACHE=$work/cache MOCK_HOME=shared
unset FANMILL_CONTROLLER FANMILL_KEY
cd "$work"
mkdir tmp

servers() { pgrep -f -- "--state $TMPDIR/" || :; }
processes() {
  grep -lzxF "HOME=$MOCK_HOMES/shared" /proc/[0-9]*/environ 2>/dev/null | cut -d/ -f3 || :
  servers
}
cleanup() {
  fanmill down --now >/dev/null 2>&1 || :
  processes | xargs -r kill -9 2>/dev/null || :
  rm -rf "$work"
}
trap cleanup EXIT

failed=0
check() { # check WHAT CONDITION...
  local what=$1
  shift
  if "$@"; then echo "ok: $what"; else echo "FAILED: $what"; cat out said; failed=1; fi
}
run=(fanmill run --ssh "$here/ssh-mock.sh")
code_of() { # code_of CODE WORD...: the outputs of that run are in the files `out` and `said`
  local wanted=$1 code=0
  shift
  timeout 60 "${run[@]}" "$@" >out 2>said || code=$?
  [ "$code" = "$wanted" ]
}
says() { grep -qF -- "$1" said; }
gives_no_advice() { ! grep -qE 'fanmill [a-z]|continues' said; }
eventually() {
  local until=$((SECONDS + 60))
  until "$@"; do [ $SECONDS -lt $until ] && sleep 0.05 || return 1; done
}
hosts_are_clean() { [ -z "$(processes; find homes -path '*/.cache/fanmill/*' ! -path '*/fanmill-worker-*')" ]; }
is_clean() { [ -z "$(ls tmp)" ] && eventually hosts_are_clean; }
begin_long_run() { # sets `pid` once a task runs
  rm -f began
  env --default-signal=INT "${run[@]}" -S n1 --shell 'touch began; sleep {}' ::: 1000 >out 2>said &
  pid=$!
  eventually test -e began
}
ends_with() {
  local code=0
  wait "$pid" 2>/dev/null || code=$?
  [ "$code" = "$1" ]
}
servers_are_gone() { [ -z "$(servers)" ]; }

check "a wrong value of an option is refused" code_of 2 -S n1 --timeout x echo ::: a
check "so is a missing input" code_of 2 -S n1 -a missing echo
check "a missing file of hosts" code_of 2 -S ./missing echo ::: a
check "a relative -j" code_of 2 -S n1 -j 50% echo ::: a
check "and another cluster" code_of 2 -S n1 --controller "$own" echo ::: a
check "all before a login" test ! -e homes

fanmill up --address "$own" --durability os --workers 0 --no-restart 2>said
cp state/pids pids
echo n2 >hosts
seq 20 >values
check "the values of stdin run on the hosts" code_of 0 -S 1/n1 --hosts ./hosts -j3 -k echo <values
check "and only their outputs are printed" cmp values <(cat out said)
check "nothing is left" is_clean
check "the user's cluster is the same" cmp pids state/pids
check "and has no batch" test "$(fanmill status 2>&1 | grep -c 'n1\|echo')" = 0
fanmill down 2>said

check "-j and the settings of a host reach its worker" code_of 0 -S "n1 cache=$work/c1 cache-size=1M" -j3 \
  --shell ': {}; tr "\0" " " <"/proc/$(cut -d" " -f1 ~/.cache/fanmill/*/n1/worker)/cmdline"' ::: a
check "as its options" grep -qF -- "--controller-timeout 30s --slots 3 --cache $work/c1 --cache-size 1M" out

check "a failed task gives exit code 1" code_of 1 -S off1,n1 --shell 'exit {}' ::: 0 3
check "the unreachable host is named" says "off1: "
check "the failure too" says "1 of 2 tasks failed"
check "without advice for a cluster that is gone" gives_no_advice
check "tasks may fail in the words of Fanmill" code_of 1 -S n1 --shell 'echo {} >&2; exit 3' \
  ::: 'batch 1: row 7 is bad' 'cannot open fanmill results/7.csv'
check "the summary keeps the first line" says "task 1: exit code 3: batch 1: row 7 is bad"
check "and the second" says "task 2: exit code 3: cannot open fanmill results/7.csv"
check "a run without any worker fails" code_of 5 -S 'n1 setup=false' echo ::: a
check "with the cause" says "--setup failed"
check "nothing is left of these" is_clean

for signal in INT TERM; do
  begin_long_run
  kill -"$signal" "$pid"
  check "SIG$signal ends the run" ends_with $((128 + $(kill -l "$signal")))
  check "without advice" gives_no_advice
  check "and leaves nothing" is_clean
done

"${run[@]}" -S n1 --checkpoint step --grace 1h --shell \
  "trap 'echo {} >step; exit' TERM; touch $PWD/saves; sleep 1000 & wait" ::: 7 >out 2>said &
pid=$!
eventually test -e saves
kill "$pid"
check "a run with checkpoints stops too" ends_with 143
check "and writes them" grep -qx 7 step

{ yes | "${run[@]}" -S n1 echo 2>said || echo $? >code; } | head -n 1 >out
check "a closed stdout ends the run" grep -qx 141 code
check "and leaves nothing" is_clean

begin_long_run
kill -9 "$(awk '$3 == "sink" {print $1}' tmp/*/pids)"
check "a lost server ends the run" ends_with 5
check "with its name" says "sink exited"
check "and leaves nothing" is_clean

begin_long_run
check "a second run leaves the first alone" code_of 0 -S n1 echo ::: a
check "with its folder" test -n "$(ls tmp)"
kill -9 "$pid"
ends_with 137
check "the servers end with a killed run" eventually servers_are_gone
check "the next run works" code_of 0 -S n1 echo ::: a
check "and deletes its folder" test -z "$(ls tmp)"
exit $failed
