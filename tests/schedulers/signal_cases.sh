#!/bin/bash
# A real scheduler signals and suspends the job of a busy worker. real.sh runs this file.
#   signal_cases.sh slurm|gridengine|htcondor
# shellcheck disable=SC2016,SC2317  # the tasks expand their variables, and "check" calls the functions
set -euo pipefail
name=$1
# shellcheck source=tests/schedulers/checks.sh
. "$(dirname "$0")/checks.sh"
export FANMILL_STATE=$HOME/signals
unset FANMILL_CONTROLLER FANMILL_KEY
cd "$(mktemp -d -p /dev/shm)" # The node of HTCondor lacks the home folder.
trap '[ $? = 0 ] || tail -n 20 "$FANMILL_STATE"/log/*; fanmill down --now' EXIT

# Only an operator of Slurm may run `scontrol suspend`.
case $name in
  slurm) suspend=(scancel --full --signal=STOP) resume=(scancel --full --signal=CONT) ;;
  gridengine) suspend=(qmod -sj) resume=(qmod -usj) ;;
  htcondor) suspend=(condor_suspend) resume=(condor_continue) ;;
esac

# start COMMANDS: submits a task that runs the commands, and then appends lines to a file until `end` exists.
start() {
  rm -f end lines first
  batch=$(fanmill submit --grace 10m --array 1 --shell "$1"'; sleep 0.3 # {}
    [ -e first ] || echo $$ ${FANMILL_JOB_ID:-$SLURM_JOB_ID} >first
    until [ -e end ]; do echo $FANMILL_ATTEMPT >>lines; sleep 0.1; done; echo whole $FANMILL_ATTEMPT')
  within 120 test -s lines
  read -r pid job <first
}
result() { touch end && timeout 120 fanmill results "$batch" 2>/dev/null; }
is_stopped() { grep -q '^State:.[TD]' "/proc/$pid/status"; }

# scancel signals each process of a step, but only the process group of a batch script.
if [ "$name" = slurm ]; then
  fanmill up --workers 0
  ulimit -c 0
  for signal in HUP USR1 URG WINCH XFSZ PIPE INT QUIT ALRM USR2 XCPU RTMIN TERM ABRT; do
    number=$(kill -l $signal)
    srun fanmill-worker --slots 1 2>/dev/null &
    start "trap 'echo half; exit 0' $number"
    scancel --signal="$number" "$job"
    within 30 test ! -e "/proc/$pid"
    fanmill-worker --slots 1 2>/dev/null &
    check "a task that exits with 0 on SIG$signal runs again" prints "whole 2" result
    kill $!
    scancel --quiet "$job"
    wait
  done
  fanmill down --now || [ $? = 6 ] # The aborted worker cannot confirm.
fi

export FANMILL_STATE=$HOME/suspensions
fanmill up --scheduler "$name" --time 20m --max-workers 1 --slots 1
if [ "$name" = slurm ]; then
  start "trap 'echo half; exit 0' HUP"
  scancel --full --signal=HUP "$job"
  check "SIGHUP to the batch script leaves no half result" shows '^whole' result
fi

start :
"${suspend[@]}" "$job"
check "a suspension stops the task" within 60 is_stopped
within 60 shows ' gone ' fanmill status
"${resume[@]}" "$job"
check "it continues if no other worker has taken it" prints "whole 1" result

start "trap '' TERM"
"${suspend[@]}" "$job"
within 60 is_stopped
fanmill-worker --slots 1 2>/dev/null &
check "another worker takes a suspended task" within 120 grep -qx 2 lines
fanmill logs "$batch.1" # Its reply follows the worker's report of the new copy.
before=$(grep -cx 1 lines)
"${resume[@]}" "$job"
check "the old copy ends without its grace time" within 60 test ! -e "/proc/$pid"
# The other schedulers may continue each process themselves, so the copy runs for a moment.
[ "$name" != gridengine ] || check "it has written nothing more" prints "$before" grep -cx 1 lines
check "the new copy gives the result" prints "whole 2" result
exit $failed
