#!/bin/bash
# The limits of a real Slurm, which the scenario does not meet. real.sh runs this file.
set -euo pipefail
name=slurm awkward='a b%j'
# shellcheck source=tests/schedulers/verbs.sh
. "$(dirname "$0")/verbs.sh"

check "an array above the limit on jobs is refused" exits 1 MaxJobCount verb COUNT=1000 submit
check "that call has made no job" prints "" ids list
held=$(ids COUNT=125 submit --hold)
check "a smaller array passes" prints 125 wc -w <<<"$held"
check "explain names the reason of a wait" shows Reason=JobHeldUser explain "${held##* }"

# The held jobs leave room for fewer than 75 others.
fanmill up --slurm --time 20m --slots 4 --max-workers 1000
seq 6001 9000 | fanmill submit --cwd / --expect 10m sleep
check "a large fleet gets the jobs that fit" within 120 has_workers 2
check "it stops" fanmill down --now
exit $failed
