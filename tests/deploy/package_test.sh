#!/bin/bash
# Installs the packages in a small Debian of its own, uses them as a user does, and removes them again. Exits
# with 77 (skipped) where that cannot be made. It takes a few minutes, and downloads about 150 MB.
#   package_test.sh FILE.deb    the package fanmill; the other two are beside it
set -euo pipefail
deb=$(realpath "$1")

skip() {
  echo "skipped: $*"
  exit 77
}
[ "$(id -u)" = 0 ] || skip "only root can make a Debian in a folder"
command -v debootstrap >/dev/null || skip "there is no debootstrap"
unshare -nmp true 2>/dev/null || skip "namespaces cannot be made here"

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/root

# in_root COMMAND...: runs it in there, with a network that is only a loopback, and ends all that it leaves.
in_root() {
  # shellcheck disable=SC2016  # the inner shell expands it
  unshare -nmpf --kill-child sh -c 'ip link set lo up && mount -t proc proc "$0/proc" && exec chroot "$0" "$@"' \
    "$root" env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root "$@"
}
as_user() { in_root runuser -u alice -- env HOME=/home/alice "$@"; }
files() { (cd "$root" && find . -path ./var/lib/dpkg -prune -o -path ./var/log -prune -o -print | sort); }

failed=0
check() { # check WHAT CONDITION...
  local what=$1
  shift
  if "$@"; then echo "ok: $what"; else echo "FAILED: $what"; failed=1; fi
}

# From the mirror of this machine, with nothing but what the package says that it needs.
# shellcheck disable=SC2016  # apt expands it
read -r mirror suite < <(apt-get indextargets --format '$(REPO_URI) $(RELEASE)' 'Created-By: Packages') ||
  skip "apt has no sources"
depends=$(dpkg-deb -f "$deb" Depends | sed 's/([^)]*)//g; s/ //g')
if ! debootstrap --variant=minbase --include="$depends" "$suite" "$root" "$mirror" >"$work/log" 2>&1; then
  unreachable=$(grep 'Failed getting release' "$work/log") && skip "$unreachable"
  tail -n 5 "$work/log"
  exit 1
fi
in_root useradd --create-home alice
files >"$work/before"

cp "$deb" "$root/fanmill.deb"
check "it can be installed" in_root dpkg -i /fanmill.deb
rm "$root/fanmill.deb"
check "its version is that of the program" test \
  "fanmill $(dpkg-deb -f "$deb" Version)" = "$(as_user fanmill --version)"
check "the demo runs" as_user fanmill demo
# shellcheck disable=SC2016  # likewise
check "a cluster runs" as_user sh -ec 'HOME=$(mktemp -d); fanmill up; fanmill submit --wait echo ::: 1; fanmill down
  rm -r "$HOME"'
check "manual pages are compressed" gzip -t "$root"/usr/share/man/man1/fanmill*.1.gz
check "all can read every file" test -z "$(find "$root" -path '*fanmill*' ! -type l ! -perm -o=r)"
for file in copyright licences/cppzmq licences/libprotobuf; do
  check "there is $file" test -s "$root/usr/share/doc/fanmill/$file"
done
for file in bash-completion/completions/fanmill zsh/vendor-completions/_fanmill; do
  check "there is $file" test -s "$root/usr/share/$file"
done

check "it can be removed" in_root dpkg --purge fanmill
files >"$work/after"
check "nothing is left of it" diff "$work/before" "$work/after"

# apt adds what the libraries depend on. It needs the network of this machine.
mkdir "$root/debs"
cp "$deb" "${deb%/*}"/{libfanmill-dev_*,python3-fanmill_*_all}.deb "$root/debs"
cp /etc/hosts "$root/etc"
if ! DEBIAN_FRONTEND=noninteractive unshare -mpf --kill-child chroot "$root" sh -ec 'mount -t proc proc /proc
  apt-get update; apt-get install -y --no-install-recommends /debs/*.deb g++ pkgconf' >"$work/log" 2>&1; then
  tail -n 15 "$work/log"
  exit 1
fi
rm -r "$root/debs"
# shellcheck disable=SC2016  # the inner shell expands it
check "a C++ tool and client run" as_user sh -ec 'HOME=$(mktemp -d); cd
  for name in first_tool first_client; do
    g++ -std=c++20 /usr/share/doc/fanmill/examples/$name.cc -o $name $(pkg-config --cflags --libs fanmill)
  done
  fanmill up; ./first_client >out; fanmill down; grep -x "0 desserts" out; rm -r "$HOME"'
cat >"$root/tmp/squares.py" <<'END'
import fanmill
def square(x):
    return x * x
if __name__ == "__main__":
    with fanmill.local() as cluster:
        assert list(cluster.map(square, range(4))) == [0, 1, 4, 9]
END
chmod a+r "$root/tmp/squares.py"
check "a Python function runs" as_user python3 /tmp/squares.py
check "the Python package is compiled" test -d "$root/usr/lib/python3/dist-packages/fanmill/__pycache__"
check "all can read the libraries" test -z "$(find "$root/usr" -ipath '*fanmill*' ! -type l ! -perm -o=r)"
check "the libraries can be removed" in_root dpkg --purge fanmill libfanmill-dev python3-fanmill
check "nothing is left of them" test -z "$(find "$root/usr" -iname '*fanmill*')"
exit $failed
