#!/bin/bash
# Installs podman and Apptainer, and runs real_cases.sh as an ordinary user. Exits with 77 (skipped) where they cannot run.
#   real.sh BUILD_DIR
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
[ $# = 1 ] || { sed -n '2,/^set/s/^# //p' "$0" >&2 && exit 2; }

# The ordinary user may have no access to the clone.
copy=$(mktemp -d -p /tmp)
trap 'rm -rf "$copy"' EXIT
mkdir "$copy/bin" "$copy/tests"
cp "$1"/bin/fanmill{,-controller,-ventilator,-sink,-worker,-relay} "$copy/bin"
cp -rL "$1/python" "$copy"
cp -r "$root"/tests/{containers,schedulers} "$copy/tests"
chmod -R a+rX "$copy"
"$copy/tests/containers/runtimes.sh" "$root/build-tools/containers" \
  env PYTHONPATH="$copy/python" timeout 1200 "$copy/tests/containers/real_cases.sh" "$copy/bin" </dev/null
