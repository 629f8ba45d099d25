# shellcheck shell=bash
# Lets a test call the scheduler script $name as Fanmill does. The folder's name is $HOME/$awkward.
# shellcheck source=tests/schedulers/checks.sh
. "$(dirname "${BASH_SOURCE[0]}")/checks.sh"
scripts=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../fleet/schedulers" && pwd)

export FANMILL_FLEET=fanmill-0123456789abcdef FANMILL_FLEET_FOLDER=$HOME/${awkward:?}
export FANMILL_JOB_PROGRAM=$FANMILL_FLEET_FOLDER/program FANMILL_JOB_SCRIPT=$FANMILL_FLEET_FOLDER/job
export FANMILL_JOB_{COUNT=1,CPUS=1,MIB=0,GPUS=0,SECONDS=600,IDS=} FANMILL_ONLY_WAITING=0
mkdir -p "$FANMILL_JOB_PROGRAM"
touch "$FANMILL_JOB_PROGRAM/start" "$FANMILL_FLEET_FOLDER/key"
cat >"$FANMILL_JOB_SCRIPT" <<'END'
#!/bin/sh
trap '' USR1 # Grid Engine sends it before a suspension.
echo "started $*" >&2
exec sleep "${JOB_SLEEP:-600}"
END
chmod +x "$FANMILL_JOB_SCRIPT"

# verb [NAME=VALUE...] VERB OPTION...: each NAME stands for FANMILL_JOB_NAME.
verb() (
  while [[ $1 = *=* ]]; do export "FANMILL_JOB_$1" && shift; done
  exec /bin/sh -c "$(<"$scripts/${name:?}.sh")" "$name" "$@" </dev/null
)
# ids ARGUMENT...: calls a verb, and prints the ids of its jobs in one line.
ids() { verb "$@" | awk '$1 == "job" {print $2}' | sort -V | xargs; }
cancel_waiting() { FANMILL_ONLY_WAITING=1 verb "IDS=$*" cancel; }
# explain ID: runs the command that list names for the job.
explain() { sh -c "$(verb list | sed -n "s/{}/$1/g; s/^explain //p")"; }
# stop_clock: from now on, submit never runs out of time. With TICK=SECONDS, each reading advances the clock.
stop_clock() {
  mkdir "$HOME/clock"
  date +%s >"$HOME/clock/date.now"
  cat >"$HOME/clock/date" <<END
#!/bin/sh
[ "\$*" = +%s ] || exec $(type -P date) "\$@"
read -r now <"\$0.now" && echo "\$now"
[ -z "\$TICK" ] || echo \$((now + TICK)) >"\$0.now"
END
  chmod +x "$HOME/clock/date"
  PATH=$HOME/clock:$PATH
}
is_listed() { within 60 exits 0 "$1" verb list; }

running_jobs() { fanmill status | sed -En 's/.*job ([^ ]+) on .*: running$/\1/p'; }
# has_workers COUNT [ID]: that many jobs have a worker, besides the job ID.
has_workers() { [ "$(running_jobs | grep -cvxF "${2:-none}")" = "$1" ] || { fanmill status && false; }; }
# fills_limit COUNT MESSAGE OPTION...: checks a real fleet that wants 30 jobs, at a site that admits only COUNT.
fills_limit() {
  local first
  fanmill up --scheduler "$name" --slots 1 --max-workers 30 "${@:3}"
  seq 6001 6030 | fanmill submit --cwd / --expect 10m sleep
  check "a fleet grows to the site's limit" within 120 has_workers "$1"
  check "status names that limit" within 90 shows "$2" fanmill status
  first=$(running_jobs | sed -n 1p)
  remove_job "$first"
  check "a free place gets a new job" within 180 has_workers "$1" "$first"
  check "the limited fleet stops" fanmill down --now
  check "it leaves no job" within 90 prints "" all_jobs
}
