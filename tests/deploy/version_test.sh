#!/bin/sh
# The version that build-aux/version.cmake reads from git. Exits with 77 (skipped) without git.
#   version_test.sh
set -eu
command -v git >/dev/null || { echo "skipped: there is no git"; exit 77; }
script=$(cd "$(dirname "$0")/../.." && pwd)/build-aux/version.cmake
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
export HOME="$work" GIT_AUTHOR_DATE='2026-12-22T10:00:00Z' GIT_COMMITTER_DATE='2026-12-22T10:00:00Z'
export GIT_AUTHOR_NAME=test GIT_AUTHOR_EMAIL=test GIT_COMMITTER_NAME=test GIT_COMMITTER_EMAIL=test

version() { # version FOLDER: of the sources there
  cmake "-DSOURCE=$1" -DVERSION=1.2.3 "-DFILE=$work/version.cc" -P "$script"
  sed -n 's/.*return "\(.*\)".*/\1/p' "$work/version.cc"
}
is() { # is WANTED FOUND
  [ "$1" = "$2" ] || { echo "FAILED: wanted $1, found $2"; exit 1; }
}

git init -q "$work/tree"
is 1.2.3 "$(version "$work/tree")"
git -C "$work/tree" commit -q --allow-empty -m first
is "1.2.3+git20261222.$(git -C "$work/tree" rev-parse --short=7 HEAD)" "$(version "$work/tree")"

# A copy without git that lies in the repository of somebody else has no commit.
mkdir "$work/tree/copy"
is 1.2.3 "$(version "$work/tree/copy")"

# The same version leaves the file alone, so that nothing is compiled.
touch -d 2020-01-01 "$work/version.cc"
version "$work/tree/copy" >/dev/null
is 2020 "$(date -r "$work/version.cc" +%Y)"
