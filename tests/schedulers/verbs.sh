# shellcheck shell=bash
# Lets a test call the scheduler script $name as Fanmill does. The folder's name is $HOME/$awkward.
# shellcheck source=tests/schedulers/checks.sh
. "$(dirname "${BASH_SOURCE[0]}")/checks.sh"
scripts=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../cli/fleet/schedulers" && pwd)

export FANMILL_FLEET=fanmill-0123456789abcdef FANMILL_FLEET_FOLDER=$HOME/${awkward:?}
export FANMILL_JOB_PROGRAM=$FANMILL_FLEET_FOLDER/program FANMILL_JOB_SCRIPT=$FANMILL_FLEET_FOLDER/job
export FANMILL_JOB_{COUNT=1,CPUS=1,MIB=0,GPUS=0,SECONDS=600,IDS=} FANMILL_ONLY_WAITING=0
mkdir -p "$FANMILL_JOB_PROGRAM"
touch "$FANMILL_JOB_PROGRAM/start" "$FANMILL_FLEET_FOLDER/key"
cat >"$FANMILL_JOB_SCRIPT" <<'END'
#!/bin/sh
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
is_listed() { within 60 exits 0 "$1" verb list; }
