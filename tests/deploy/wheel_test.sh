#!/bin/sh
# Installs and uses the wheel as an ordinary user, in a system that has only busybox, glibc 2.28 and Python.
# The last two come from conda-forge. Exits with 77 (skipped) if it cannot create that system.
#   wheel_test.sh FILE.whl [PACKAGE...]    the packages select versions; the default is the newest Python
set -eu
here=$(cd "$(dirname "$0")" && pwd)
wheel=${1:?name the wheel that ./package has written}
shift
# shellcheck source=tests/deploy/system.sh
. "$here/system.sh"
find_busybox
command -v micromamba >/dev/null || skip "micromamba is not installed"
case $(uname -m):$(cat /etc/debian_version) in x86_64:12.*) ;; *) skip "the wheel is not from Debian 12 on x86-64" ;; esac
case $wheel in *-py3-none-manylinux_2_28_x86_64.whl) ;; *) echo "FAILED: $wheel is not for glibc 2.28"; exit 1 ;; esac

umask 022
work=$(mktemp -d)
trap 'rm -rf --one-file-system "$work"' EXIT
trap 'exit 130' HUP INT TERM
root=$work/root

make_busybox "$root"
add_alice "$root"
quietly micromamba create -q -y --no-pyc -p "$root/python" --relocate-prefix /python -c conda-forge \
  python pip cloudpickle protobuf pyzmq zstandard sysroot_linux-64=2.28 "$@"
mv "$root"/python/*-conda-linux-gnu/sysroot/lib64 "$root"
chmod a+rX "$root/python"
install -m 644 "$wheel" "${wheel%-manylinux*}-any.whl" "$root"
install "$here/wheel_user.sh" "$here/user_checks.sh" "$here/first_jobs.sh" "$root"
cp -R --no-preserve=mode "$here/../../README.md" "$here/../../docs" "$root"
enter --offline "$root" timeout 300 su - alice -c /wheel_user.sh </dev/null
