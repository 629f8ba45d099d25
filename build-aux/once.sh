#!/bin/sh
# Runs a deterministic test. With FANMILL_SKIP_PASSED=1, exits with 77 (skipped) if it has passed before with the
# same executable, shared libraries, arguments and files among them. Like ccache, it keeps that in the user's cache.
#   build-aux/once.sh EXECUTABLE [ARGUMENT...]
set -eu
[ "${FANMILL_SKIP_PASSED:-}" = 1 ] || exec "$@"
key=$({
  for word; do
    if [ -f "$word" ]; then sha256sum <"$word"; else printf '%s\n' "$word"; fi
  done
  ldd "$1" 2>/dev/null | awk '$3 ~ /^\// {print $3}' | xargs -r sha256sum
  env | grep -E '^(GTEST_|[A-Z]*SAN_OPTIONS)' | sort
} | sha256sum | cut -d ' ' -f 1)
passed=${XDG_CACHE_HOME:-$HOME/.cache}/fanmill-passed
if [ -e "$passed/$key" ]; then
  echo "skipped: it is deterministic, and has passed with the same executable; ./test runs it"
  exit 77
fi
"$@"
mkdir -p "$passed"
: >"$passed/$key"
