#!/bin/bash
# Installs and starts a real Kubernetes, and runs scenario.sh, avoid_cases.sh, kubernetes_{cases,sites,inside}.sh and laptop_kubernetes.sh on it.
# SCRIPT replaces these tests, such as bench/first_result.sh. Exits with 77 (skipped) where the system cannot run.
#   kubernetes_test.sh BUILD_DIR IMAGE_TAR [SCRIPT...]
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
[ $# -ge 2 ] || { sed -n '2,/^set/s/^# //p' "$0" >&2 && exit 2; }
scripts=("${@:3}")
[ $# -gt 2 ] || scripts=(tests/schedulers/{scenario,avoid_cases,kubernetes_cases,kubernetes_sites,kubernetes_inside}.sh tests/objects/laptop_kubernetes.sh)

# The ordinary user may have no access to the clone.
copy=$(mktemp -d -p /tmp)
trap 'rm -rf "$copy"' EXIT
mkdir "$copy/bin"
cp "$1"/bin/fanmill{,-controller,-ventilator,-sink,-worker,-relay} "$copy/bin"
cp "$2" "$copy/image.tar"
cd "$root"
cp -r --parents tests/schedulers tests/objects/laptop* docs/LAPTOP.md fleet/schedulers deploy/kubernetes build-aux/image bench/first_result.sh "$copy"
chmod -R a+rX "$copy"

# The scripts start in a directory that also exists in the pods.
# shellcheck disable=SC2016  # the inner shell expands the variables
IMAGE_TAR=$copy/image.tar "$copy/tests/schedulers/kubernetes.sh" "$root/build-tools/schedulers" \
  env -C /var/tmp PATH="$copy/bin:/usr/bin:/bin:/usr/sbin" bash -c '
  for script; do timeout 900 "$0/$script" kubernetes image=localhost/fanmill:local || failed=1; done
  exit ${failed:-0}' "$copy" "${scripts[@]}" </dev/null
