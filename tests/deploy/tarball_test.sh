#!/bin/sh
# Uses the tarball as an ordinary user, in a system that has only busybox, or in a minimal Debian.
# Exits with 77 (skipped) if it cannot create that system.
#   tarball_test.sh FILE.tar.gz [SUITE]    SUITE is a release of Debian; bullseye is Debian 11
set -eu
here=$(cd "$(dirname "$0")" && pwd)
tarball=${1:?name the tarball that ./package has written}
suite=${2:-}
# shellcheck source=tests/deploy/system.sh
. "$here/system.sh"
find_busybox
[ "$(wc -c <"$tarball")" -le 25000000 ] || { echo "FAILED: $tarball is larger than 25 MB"; exit 1; }

umask 022
work=$(mktemp -d)
trap 'rm -rf --one-file-system "$work"' EXIT
trap 'exit 130' HUP INT TERM
root=$work/root

if [ -n "$suite" ]; then
  make_debian "$suite" "$root"
  cp "$busybox" "$root/usr/bin/wget"
else
  make_busybox "$root"
fi
add_alice "$root"
install -m 644 "$tarball" "$root/fanmill.tar.gz"
install "$here/tarball_user.sh" "$here/user_checks.sh" "$here/first_jobs.sh" "$root"
enter --offline "$root" timeout 120 su - alice -c /tarball_user.sh </dev/null
