#!/bin/bash
# Installs the packages in a small Debian of its own, uses them as a user does, and removes them again. Exits
# with 77 (skipped) where that cannot be made. It takes a few minutes, and downloads about 150 MB.
#   package_test.sh FILE.deb    the package fanmill; the other two are beside it
set -euo pipefail
deb=$(realpath "$1")

# shellcheck source=tests/deploy/system.sh
. "$(dirname "$0")/system.sh"

work=$(mktemp -d)
trap 'rm -rf --one-file-system "$work"' EXIT
root=$work/root

in_root() { enter --offline "$root" "$@"; }
as_user() { in_root runuser -u alice -- env HOME=/home/alice "$@"; }
files() { (cd "$root" && find . -path ./var/lib/dpkg -prune -o -path ./var/log -prune -o -print | sort); }

failed=0
check() { # check WHAT CONDITION...
  local what=$1
  shift
  if "$@"; then echo "ok: $what"; else echo "FAILED: $what"; failed=1; fi
}

# The system has the release of this machine, and only the packages that Fanmill depends on.
make_debian "$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)" "$root"
read -ra depends < <(dpkg-deb -f "$deb" Depends | sed 's/([^)]*)//g; s/,/ /g')
install_in "$root" "${depends[@]}"
in_root useradd --create-home alice
install "$(dirname "$0")/first_jobs.sh" "$root"
files >"$work/before"

cp "$deb" "$root/fanmill.deb"
check "it can be installed" in_root dpkg -i /fanmill.deb
rm "$root/fanmill.deb"
check "its version is that of the program" test \
  "fanmill $(dpkg-deb -f "$deb" Version)" = "$(as_user fanmill --version)"
check "the Guide's batch and the README's pipeline run" as_user /first_jobs.sh /usr/share/doc/fanmill
check "the user's work folder is empty afterwards" rmdir "$root"/var/tmp/fanmill-*{/work,}
# shellcheck disable=SC2016  # the inner shell expands it
check "a cluster runs" as_user sh -ec 'HOME=$(mktemp -d); fanmill up; fanmill submit --wait echo ::: 1; fanmill down
  rm -r "$HOME"'
# shellcheck disable=SC2016  # likewise
check "fanmill-cancel stops a command" as_user sh -ec 'HOME=$(mktemp -d); cd; fanmill up
  fanmill-cancel "$(fanmill exec --detach sleep 600)"; fanmill down; rm -r "$HOME"'
check "manual pages are compressed" gzip -t "$root"/usr/share/man/man1/fanmill*.1.gz
check "all can read every file" test -z "$(find "$root" -path '*fanmill*' ! -type l ! -perm -o=r)"
for file in copyright CHANGELOG.md licences/cppzmq licences/libprotobuf lib/journal/DESIGN.md; do
  check "there is $file" test -s "$root/usr/share/doc/fanmill/$file"
done
for file in bash-completion/completions/fanmill zsh/vendor-completions/_fanmill; do
  check "there is $file" test -s "$root/usr/share/$file"
done

check "it can be removed" in_root dpkg --purge fanmill
files >"$work/after"
check "nothing is left of it" diff "$work/before" "$work/after"

# apt adds what the libraries depend on.
mkdir "$root/debs"
cp "$deb" "${deb%/*}"/{libfanmill-dev_*,python3-fanmill_*_all}.deb "$root/debs"
debs=("$root"/debs/*)
install_in "$root" "${debs[@]#"$root"}" g++ pkgconf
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
