#!/bin/bash
# Installs and starts a real Slurm, Grid Engine or HTCondor, and runs scenario.sh, {signal,avoid}_cases.sh and any NAME_cases.sh on it.
# SCRIPT replaces these tests, such as bench/first_result.sh. Exits with 77 (skipped) where the system cannot run.
#   real.sh slurm|gridengine|htcondor BUILD_DIR [SCRIPT]
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
[[ $# =~ ^[23]$ && $1 =~ ^(slurm|gridengine|htcondor)$ ]] || { sed -n '2,/^set/s/^# //p' "$0" >&2 && exit 2; }

# The ordinary user may have no access to the clone.
copy=$(mktemp -d -p /tmp)
trap 'rm -rf "$copy"' EXIT
mkdir "$copy/bin"
cp "$2"/bin/fanmill{,-controller,-ventilator,-sink,-worker,-relay} "$copy/bin"
cd "$root"
cp -r --parents tests/schedulers fleet/schedulers "${@:3}" "$copy"
chmod -R a+rX "$copy"

scripts=("${3:-tests/schedulers/scenario.sh}")
[[ $# = 3 || ! -e tests/schedulers/$1_cases.sh ]] || scripts+=("tests/schedulers/$1_cases.sh")
[ $# = 3 ] || scripts+=(tests/schedulers/{signal,avoid}_cases.sh)
for script in "${scripts[@]}"; do
  "$copy/tests/schedulers/$1.sh" "$root/build-tools/schedulers" \
    env PATH="$copy/bin:/usr/bin:/bin:/usr/sbin" timeout 1200 "$copy/$script" "$1" </dev/null
done
