#!/bin/bash
# fanmill up --scheduler with a site's script, whose jobs are processes of this machine.
#   scheduler_test.sh BUILD_DIR
# shellcheck disable=SC2317,SC2016  # "check" and "within" call the functions; inner shells expand variables
set -euo pipefail
work=$(mktemp -d)
PATH=$(cd "$1/bin" && pwd):$PATH
export HOME=$work FANMILL_STATE=$work/cluster
unset FANMILL_CONTROLLER FANMILL_KEY
cp "$(dirname "$0")/scheduler-mock.sh" "$work/site"
cd "$work"
queue="$work/it's a \$(queue)"
mkdir "$queue"
trap 'rm -f "$queue"/before-*; fanmill down --now 2>/dev/null || :; cd /; rm -rf "$work"' EXIT

failed=0
check() { if "${@:2}"; then echo "ok: $1"; else echo "FAILED: $1" && cat said && failed=1; fi; }
within() {
  local end=$((SECONDS + 60))
  until "$@"; do [ $SECONDS -lt $end ] && sleep 0.05 || return 1; done
}
# gives CODE PATTERN COMMAND...
gives() {
  local code=0
  "${@:3}" >said 2>&1 || code=$?
  [ "$code" = "$1" ] && grep -q -- "$2" said
}
up() { fanmill up --scheduler ./site --time 1h --port 0 --durability os "$@" -- "$queue"; }
status_has() { gives 0 "$1" fanmill status; }
submissions_are() { [ "$(grep -c submit "$queue/calls")" = "$1" ]; }
has_ended() { ! grep -qs '^State:.[^Z]' "/proc/$1/status"; }
signal_allocator() { kill "-$1" "$(awk '$3 == "allocate" {print $1}' "$FANMILL_STATE/pids")"; }

check "an unknown name is refused" gives 2 "unknown scheduler 'site'.*htcondor" fanmill up --scheduler site --time 1h
check "so is a missing file" gives 2 "No such file" fanmill up --scheduler ./none --time 1h
fanmill up --print-scheduler pbs >printed
check "and one that is not executable" gives 2 chmod fanmill up --scheduler ./printed --time 1h
chmod +x printed && sed -i 's/$/\r/' printed
check "and one from Windows" gives 2 "Windows line ends" fanmill up --scheduler ./printed --time 1h
fanmill up --print-scheduler slurm >printed
check "a copy of Slurm's script has its checks" gives 2 "to sbatch" fanmill up --scheduler ./printed --time 1h -- --array=1-5
check "two schedulers are refused" gives 2 "one scheduler" up --slurm
check "and a missing time" gives 2 "needs the time limit" fanmill up --scheduler ./site -- "$queue"
check "and Kubernetes without an image" gives 2 image= fanmill up --scheduler kubernetes
echo 'echo no such queue >&2; exit 2' >"$queue/before-check"
check "the check can refuse the options" gives 2 "no such queue" up
echo 'exec no-qsub' >"$queue/before-check"
check "or find no program" gives 5 "no-qsub" up
check "nothing has started" test ! -s "$FANMILL_STATE/pids"
rm "$queue/before-check"
echo 'echo nodes are down >&2; exit 1' >"$queue/after-check"
check "another failure is a notice" gives 0 "would refuse a job now: .*nodes are down" up
rm "$queue/after-check"
check "a running cluster keeps its scheduler" gives 2 "fanmill down" fanmill up --slurm --time 1h
check "and its place" gives 2 "QUEUE=.*fanmill down" fanmill up --scheduler ./site --time 1h -- "$work"

mv site edited
check "a job comes from the copy of the script" gives 0 "^task in 1.1" \
  timeout 60 fanmill submit --wait --shell 'echo {} in $FANMILL_JOB_ID' ::: task
check "the JSON lists it" within gives 0 '"scheduler_jobs":.{"job":"1.1"' fanmill status --json
check "the script fetches its log" gives 0 event=started fanmill logs job-1.1
check "a task wins over a job of the same name" gives 0 "^task in" fanmill logs 1.1

# The allocator dies during a submission, which has made a job.
echo 'sleep 600 & echo $! >submitting; wait' >"$queue/after-submit"
busy=$(fanmill submit --cpus 2 --memory 100M --shell 'echo $$ >$FANMILL_JOB_ID.task; exec sleep' ::: 600)
within test -s submitting -a -s 1.2.task
rm "$queue/after-submit"
signal_allocator KILL
check "the script ends with the allocator" within has_ended "$(cat submitting)"
check "the next one knows the job and its shape" within status_has "for tasks with 2 CPUs.*: 1 worker"
check "and submits no second one" submissions_are 2

sed '2i [ "$1" != list ] || { echo master is down >&2; exit 1; }' edited >site && chmod +x site
check "a plain up takes over an edit" gives 0 "apply to new jobs" fanmill up
kill -9 -- "-$(cat "$queue/1.2.job")"
check "a killed job leaves no task" within has_ended "$(cat 1.2.task)"
check "status shows a failed list" within status_has "list failed: master is down"
check "so does the doctor" gives 1 '"scheduler_silent"' fanmill doctor --json
check "it causes no job" submissions_are 2
mv edited site
fanmill up 2>/dev/null
check "the task runs again in a new job" within test -s 1.3.task
check "the ended job is removed" test ! -e "$queue/1.2.job"
check "and its log stays" gives 0 event=started fanmill logs --host 1.2
fanmill cancel "$busy" &>/dev/null || :

# All processes of a worker die at once, so that it sends no receipt.
outer=$(cat "$queue/1.3.job") && inner=$(pgrep -P "$outer") && working=$(pgrep -P "$inner")
kill -STOP "$outer" "$inner"
kill -KILL "$working" "$inner" "$outer"
echo 'rm "$queue/before-cancel"; exit 1' >"$queue/before-cancel"
check "a job that has left the queue counts as stopped" gives 0 "remembers: .*--scheduler $work/site --time 1h" fanmill down --now
check "no job and no key remain" test -z "$(find . -name '*.job' -o -name '*key')"
check "the script has closed the fleet" test "$(tail -n 1 "$queue/calls")" = close
check "the logs remain" gives 0 event=started fanmill logs --host 1.1

fanmill up 2>/dev/null
check "a plain up uses the script again" gives 0 ^again timeout 60 fanmill submit --wait echo ::: again
within status_has "job 1.4"
echo 'exit 1' >"$queue/before-list"
check "down reports a failed list" gives 6 "may still be running" fanmill down
check "and cancels the jobs that it knows" test ! -e "$queue/1.4.job"
rm "$queue/before-list"

# The two tasks wait for each other, and would give up before their age brings a second job.
up --slots 1 --max-workers 2 2>/dev/null
mkdir project
for pair in ab ba; do
  printf '{"id": "%s", "stage": "meet", "expect": "9h", "timeout": "40s", "run": "%s"}\n' $pair \
    "touch $work/${pair:0:1}; until [ -e $work/${pair:1} ]; do sleep 0.05; done"
done >project/graph.jsonl
check "the costs of a pipeline bring jobs at once, even if they exceed --time" gives 0 "" \
  timeout 100 fanmill pipeline submit --wait project/graph.jsonl
fanmill down --now 2>/dev/null

# The allocator's report grows old while the worker joins. A command reads it each second, also during its task.
up --slots 3 --max-workers 1 --setup "until [ -e $work/join ]; do sleep 0.05; done" 2>/dev/null
# follow SECONDS
follow() {
  timeout 100 fanmill submit --wait sleep ::: "$1" 2>submit.said &
  timeout 100 fanmill exec sleep "$1" 2>exec.said &
  timeout 100 fanmill wait "$(fanmill submit sleep ::: "$1")" 2>wait.said &
}
follow 0
for verb in submit exec wait; do
  check "$verb shows the jobs while its batch lacks a worker" within gives 0 "0 workers, 1 job" cat $verb.said
done
signal_allocator STOP
touch join
wait
follow 2
wait
check "the report is out of date" status_has "0 workers, 1 job"
for verb in submit exec wait; do
  check "$verb omits it while its batch runs" gives 1 ^0 grep -c "0 workers, 1 job" $verb.said
done
signal_allocator CONT
fanmill down --now 2>/dev/null

# The site admits one job, and lists it as running until it is cancelled.
echo '! ls "$queue"/*.job >/dev/null 2>&1 || { echo over quota >&2; exit 1; }' >"$queue/before-submit"
printf '%s\n' 'ls "$queue" | sed -n "s/\(.*\)\.job/job \1 running/p"; exit 0' >"$queue/before-list"
up --slots 1 --max-workers 3 --setup : 2>/dev/null
check "up names the options that it drops" gives 0 "no longer get: --slots 1 --setup : --max-workers 3;" up --idle-timeout 1s
busy=$(fanmill submit --expect 10m sleep ::: 600 600)
check "status shows a full quota" within status_has "over quota; next attempt"
check "so does the doctor" gives 0 "note .*over quota" fanmill doctor
allocator=$(grep allocate "$FANMILL_STATE/pids")
fanmill up 2>/dev/null
check "a plain up ends the pause, with a new allocator" test "$(grep allocate "$FANMILL_STATE/pids")" != "$allocator"
fanmill cancel "$busy" &>/dev/null || :
has_job() { compgen -G "$work/*/*.job" >/dev/null; }
lacks_job() { ! has_job; }
check "a job that outlives its worker is cancelled" within lacks_job

echo 'exit 0' >"$queue/before-list"
up --setup 'sleep 600' 2>/dev/null
fanmill submit true ::: 1 >/dev/null
within status_has "job 1.*: waiting"
check "down cancels a job that no list has shown" gives 0 "to start the cluster again" fanmill down
check "so none is left" lacks_job
exit $failed
