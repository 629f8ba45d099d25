#!/bin/bash
# The only node of a real scheduler fails a job. Later jobs should avoid that node, and must run nevertheless.
#   avoid_cases.sh NAME [OPTION...]
set -euo pipefail
name=$1
# shellcheck source=tests/schedulers/checks.sh
. "$(dirname "$0")/checks.sh"
export FANMILL_STATE=$HOME/avoid
trap 'fanmill down --now' EXIT

# A file marks the fault. A pod cannot see it, and gets a variable instead. In HTCondor, the first job's id serves.
setup="[ ! -e $HOME/fault ] && [ -z \"\$FAULT\" ] && [ \"\$FANMILL_JOB_ID\" != 1.0 ] || exit 1"
echo "spec: {containers: [{name: worker, env: [{name: FAULT, value: 'yes'}]}]}" | tee "$HOME/fault" >"$HOME/patch"
[ "$name" != kubernetes ] || set -- "$@" "patch=$HOME/patch"
fanmill up --scheduler "$name" --time 20m --setup "$setup" -- "${@:2}"
batch=$(fanmill submit --cwd / echo ::: ran)
check "status names the node" within 90 shows 'other nodes than: [a-z]' fanmill status
echo 'spec: {}' >"$HOME/patch"
rm "$HOME/fault"
check "the next job runs there" prints ran timeout 180 fanmill results "$batch"
exit $failed
