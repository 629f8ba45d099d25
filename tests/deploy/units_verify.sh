#!/bin/sh
# systemd's own check of the units of deploy/systemd. Exits with 77 (skipped) where there is no systemd.
#   units_verify.sh BUILD_DIR
set -eu
build=$(cd "$1" && pwd)
command -v systemd-analyze >/dev/null || { echo "skipped: there is no systemd-analyze"; exit 77; }
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

for manager in system user; do
  mkdir "$work/$manager"
  for unit in "$build/share/systemd/$manager"/*; do
    # systemd looks for programs in fixed folders, where Fanmill may not be installed.
    sed "s|^ExecStart=|&$build/bin/|" "$unit" >"$work/$manager/$(basename "$unit")"
  done
  XDG_RUNTIME_DIR=$work systemd-analyze verify "--$manager" --man=no --recursive-errors=yes \
    "$work/$manager"/*.service
done
