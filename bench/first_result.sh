#!/bin/bash
# Prints two medians for a scheduler with a free node: its own time for a trivial job, and Fanmill's time from submit
# to the first result, with zero workers. It runs inside a starter of tests/schedulers/, with fanmill in PATH.
#   [RUNS=7] first_result.sh NAME [OPTION...]
# Example: tests/schedulers/real.sh htcondor build bench/first_result.sh
set -euo pipefail
name=${1:?usage: first_result.sh NAME [OPTION...]}
shift
# shellcheck source=tests/schedulers/checks.sh
. "$(dirname "$0")/../tests/schedulers/checks.sh"
# shellcheck source=/dev/null
. "$(dirname "$0")/../tests/schedulers/${name}_jobs.sh"
export FANMILL_STATE=$HOME/first-result
unset FANMILL_CONTROLLER FANMILL_KEY

# measure ARRAY COMMAND...: appends the command's milliseconds to the array.
measure() {
  local -n times=$1
  within 90 prints "" all_jobs
  within 90 shows ' 0 workers$' fanmill status
  sleep "$((RANDOM % 3)).$((RANDOM % 10))" # so that the runs meet all phases of the scheduler's cycle
  local began=${EPOCHREALTIME/[.,]/}
  "${@:2}" >/dev/null 2>&1 || { echo "failed: ${*:2}" >&2 && exit 1; }
  times+=($(((${EPOCHREALTIME/[.,]/} - began) / 1000)))
}

# report WHAT MILLISECONDS...
report() {
  printf '%s\n' "${@:2}" | sort -n | awk -v what="$name, $1" '{ s[NR] = $1 / 1000 } END {
    printf "%s: median %.2f s (%.2f to %.2f s, %d runs)\n", what, (s[int((NR + 1) / 2)] + s[int(NR / 2) + 1]) / 2, s[1], s[NR], NR }'
}

fanmill up --scheduler "$name" --time 20m --slots 1 --idle-timeout 2s -- "$@" >&2
trap 'fanmill down --now >&2' EXIT
trivial=() first=()
for _ in $(seq "${RUNS:-7}"); do
  measure trivial trivial_job
  measure first timeout 120 fanmill submit --wait -- true ::: 1
done
report "a trivial job" "${trivial[@]}"
report "Fanmill's first result" "${first[@]}"
