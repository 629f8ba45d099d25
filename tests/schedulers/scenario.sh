#!/bin/bash
# The life of a fleet, alike for every real scheduler. It runs inside a starter, with fanmill in PATH. The tasks use
# only the tools of busybox, and share no folder with the user. The options go to the scheduler script.
#   scenario.sh NAME [OPTION...]
# NAME_jobs.sh asks the system itself, with these functions:
#   all_jobs       prints a line for each job
#   remove_job ID  removes the job, as its user would
#   leftovers      prints all else that a fleet has made in the system
#   stored_text    prints all that the system stores of the jobs
#   trivial_job    submits a job, and returns when it has run (for bench/first_result.sh)
# shellcheck disable=SC2317,SC2016  # "check" calls the functions, and the tasks expand their variables
set -euo pipefail
name=$1
shift
# shellcheck source=tests/schedulers/checks.sh
. "$(dirname "$0")/checks.sh"
# shellcheck source=/dev/null
. "$(dirname "$0")/${name}_jobs.sh"
export FANMILL_STATE=$HOME/scenario
unset FANMILL_CONTROLLER FANMILL_KEY
trap '[ $? = 0 ] || { set +e; fanmill down --now; tail -n 20 "$FANMILL_STATE"/log/{allocate,job-}*; }' EXIT

count_jobs() { all_jobs | wc -l; }
processes() { pgrep -af "$1" || [ $? = 1 ]; }
allocator() { awk '$3 == "allocate" {pid = $1} END {print pid}' "$FANMILL_STATE/pids"; }
results_of() { timeout 120 fanmill results "$1" 2>/dev/null | sort -n; }
# lacks_key COMMAND...: the command prints some text, but not the key.
lacks_key() {
  local text
  text=$("$@" | tr '\0' ' ')
  [ -n "$text" ] && ! grep -aqFf <(printf %s "$key") <<<"$text"
}
command_lines() { cat /proc/[0-9]*/{cmdline,environ} 2>/dev/null; }
own_files() { find "$FANMILL_STATE" "$HOME/.cache/fanmill" -type f ! -name key ! -name '*.key' -exec grep -Ih '' {} +; }

# submit OPTION...: submits 20 tasks. The first attempt of the last one prints its worker's arguments, and never ends.
submit() {
  seq 20 | fanmill submit "$@" -- sh -c \
    'if [ "$0.$FANMILL_ATTEMPT" = 20.1 ]; then xargs -0 </proc/$PPID/cmdline; sleep 5801 & sleep 5801; fi; echo "$0"'
}
busy_job() { fanmill logs "$1.20" 2>&1 | sed -En 's/.* --name (job|slurm)-([^ ]*).*/\2/p' | grep .; }

secret=$(mktemp -p /var/tmp)
echo "SECRET=hush$RANDOM$RANDOM" >"$secret"
fanmill up --remote-env "$secret" --scheduler "$name" --time 20m --max-workers 4 --slots 1 --idle-timeout 3s -- "$@"
key=$(tail -n 1 "$FANMILL_STATE/cluster.key" | tr ' ' '\n' | cat - "$secret") # Each half is a pattern, and so is the secret.
check "the fleet waits for tasks" within 20 shows "no tasks are waiting" fanmill status
check "it has no job" prints "" all_jobs

plain=$(submit)
check "a job comes for tasks without needs" within 90 busy_job "$plain"
large=$(submit --memory 100M)
check "another job comes for tasks with memory" within 90 busy_job "$large"
plain_job=$(busy_job "$plain")
large_job=$(busy_job "$large")
check "the scheduler lists both" within 30 prints 2 count_jobs
check "fanmill logs prints the log of a job" within 20 shows event=started fanmill logs --host "$plain_job"
check "no command line or environment has the key" lacks_key command_lines
check "no stored job has the key" lacks_key stored_text
check "no job script or record has the key" lacks_key own_files
check "the log of a job lacks the key" lacks_key fanmill logs --host "$large_job"

kill -9 "$(allocator)"
check "a killed allocator starts again" within 30 shows "Restarted: allocate" fanmill status
impossible=$(fanmill submit --cpus 500 -- true ::: 1)
refusal='(cannot start|500 CPUs: .*failed)'
check "status names an impossible request" within 90 shows "$refusal" fanmill status
check "so does the doctor" within 20 shows "PROBLEM .*$refusal" fanmill doctor
fanmill status
check "the new allocator knows the first job" shows "job $plain_job on .*: running" fanmill status
check "and the shape of the second" shows "for tasks with .*100.*: 1 worker$" fanmill status

remove_job "$plain_job"
remove_job "$large_job"
check "after the removal of a busy job, each task has one result" prints "$(seq 20)" results_of "$plain"
check "so has each task of the other shape" prints "$(seq 20)" results_of "$large"
check "the removed jobs have left no process" within 30 prints "" processes '^sleep 5801'

fanmill cancel "$impossible"
check "a worker finds the file of --remote-env beside its key" prints "$(md5sum <"$secret")" timeout 120 fanmill submit --wait sh -c \
  'key=$(xargs -0n1 </proc/$PPID/cmdline | grep "/key$"); md5sum <"$(cat "$(dirname "$key")/remote-env.path")"' ::: 1
check "the fleet shrinks to zero" within 90 prints "" all_jobs

last=$(submit)
check "it grows again" within 90 busy_job "$last"
last_job=$(busy_job "$last")
check "the cluster stops with a busy job" fanmill down --now
check "no job remains" within 30 prints "" all_jobs
check "no process remains" within 30 prints "" processes '^sleep 5801|fanmill-(worker|controller|ventilator|sink) |fanmill (allocate|supervise)'
check "nothing else remains in the scheduler" prints "" leftovers
check "no copy of the key remains" exits 1 "^$" grep -rlFf - "$HOME" <<<"$key"
check "the log of a job stays" shows event=started fanmill logs --host "$last_job"
exit $failed
