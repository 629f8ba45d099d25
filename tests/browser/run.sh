#!/bin/sh
# Runs the tests that open Fanmill's pages in Chromium, after ./test has built the programs. It installs
# Chromium and axe-core if they are missing. The screenshots go to build/browser/pictures/.
#   tests/browser/run.sh [FILE_test.mjs...]
set -eu
root=$(cd "$(dirname "$0")/../.." && pwd)
. "$root/build-aux/prepare.sh"
export FANMILL_BUILD="${FANMILL_BUILD:-$root/build}"

need chromium fonts-liberation nodejs
if [ ! -f "$FANMILL_BUILD/browser/node_modules/axe-core/axe.min.js" ]; then
  command -v npm >/dev/null || need npm
  npm install --prefix "$FANMILL_BUILD/browser" --no-save --no-package-lock --no-audit --no-fund \
    --ignore-scripts axe-core@4.10.3
fi
[ $# -gt 0 ] || set -- "$root"/tests/browser/*_test.mjs
for test in "$@"; do
  timeout 900 node "$test"
done
