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
busybox=$(command -v busybox) || skip "there is no busybox (busybox-static)"
! ldd "$busybox" >/dev/null 2>&1 || skip "busybox needs libraries; install busybox-static"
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
  mkdir "$root"
  (cd "$root" && mkdir bin dev etc home mnt proc sys var && mkdir -m 1777 tmp var/tmp)
  cp "$busybox" "$root/bin/busybox"
  for program in $("$busybox" --list); do [ "$program" = busybox ] || ln -s busybox "$root/bin/$program"; done
  echo 'root:x:0:0::/:/bin/sh' >"$root/etc/passwd"
fi
echo 'alice:x:1000:1000::/home/alice:/bin/sh' >>"$root/etc/passwd"
echo 'alice:x:1000:' >>"$root/etc/group"
[ ! -f "$root/etc/shadow" ] || echo 'alice:*:::::::' >>"$root/etc/shadow"
install -d -o 1000 -g 1000 "$root/home/alice"
install -m 644 "$tarball" "$root/fanmill.tar.gz"
install "$here/tarball_user.sh" "$root"
enter --offline "$root" timeout 120 su - alice -c /tarball_user.sh </dev/null
