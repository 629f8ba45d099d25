#!/bin/bash
# A task kills its whole job at once, as a memory limit does, until it has enough memory (R218).
#   ended_jobs_test.sh BUILD_DIR
set -euo pipefail
work=$(mktemp -d)
PATH=$(cd "$1/bin" && pwd):$PATH
export HOME=$work FANMILL_STATE=$work/cluster
unset FANMILL_CONTROLLER FANMILL_KEY
cp "$(dirname "$0")/scheduler-mock.sh" "$work/site"
cd "$work"
mkdir queue
trap 'fanmill down --now 2>/dev/null || :; cd /; rm -rf "$work"' EXIT

# The worker's three processes stop first, so that none reports the death of another.
cat >task <<'TASK'
echo $((FANMILL_MEMORY >> 30)) >>sizes
[ "$FANMILL_MEMORY" -lt $((4 << 30)) ] || exit 0
worker="$(cat "queue/$FANMILL_JOB_ID.job") $(awk '/^PPid:/ {print $2}' /proc/$PPID/status) $PPID"
kill -STOP $worker
kill -KILL $worker
TASK
fanmill up --scheduler ./site --time 1h --port 0 --durability os -- "$work/queue"
timeout 240 fanmill submit --wait --memory 1G,8G sh ::: task
printf '%s\n' 1 2 4 | diff - sizes
