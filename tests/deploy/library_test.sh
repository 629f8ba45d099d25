#!/bin/bash
# Builds the first C++ tool and client in each way that a user can, and runs them on a cluster.
#   library_test.sh BUILD_DIR [--fetched-client]
# With FetchContent, the client compiles the whole library. That takes minutes, and needs the option.
set -euo pipefail
build=$(cd "$1" && pwd)
here=$(cd "$(dirname "$0")" && pwd)
root=$here/../..
work=$(mktemp -d)
export FANMILL_STATE=$work/state PATH=$build/bin:$PATH
unset FANMILL_CONTROLLER FANMILL_KEY
trap 'fanmill down --now >/dev/null 2>&1 || :; rm -rf "$work"' EXIT
trap 'echo "FAILED in line $LINENO: $BASH_COMMAND"' ERR
cd "$work"

# runs DIR [CLIENT]: checks the output of the client with the tool in DIR.
runs() {
  (cd "$1" && "${2:-./first_client}") | sort |
    diff - <(printf '%s\n' '0 desserts' '1 reward' '2 failed with code 3: the word is empty')
}

fanmill up --listen 127.0.0.1:0 --workers 1 --slots 2
cmake --install "$build" --component libfanmill-dev --prefix "$work/installed"
mv installed moved

echo "== the library exports only its own names"
nm -gjC --defined-only "$(find moved -name libfanmill.a)" | sed '/fanmill::api::/d' | diff - /dev/null
echo "== the library needs no nettle or zstd at link time"
nm -uj "$(find moved -name libfanmill.a)" | sed -n '/^nettle_/p; /^ZSTD_.*ompress.Ctx/p' | diff - /dev/null

echo "== find_package, through a link like the one from /lib to /usr/lib"
mkdir linked
ln -s "$work"/moved/lib* linked
cmake -G Ninja -S "$here/find_package" -B found -D CMAKE_PREFIX_PATH="$work/linked"
cmake --build found
runs found

echo "== pkg-config"
read -ra flags < <(PKG_CONFIG_PATH=$(find moved -name pkgconfig) pkg-config --cflags --libs fanmill)
c++ -std=c++20 -Wall -Wextra -Wpedantic -Werror "$root/examples/first_client.cc" -o client "${flags[@]}"
runs found ../client

echo "== the address and the key from the environment"
FANMILL_STATE=$work/none FANMILL_CONTROLLER=$(cat state/address) FANMILL_KEY=$work/state/cluster.key runs found

echo "== FetchContent, from a repository with the files of the working tree"
command -v git >/dev/null || { echo "skipped: there is no git"; exit 0; }
git init -q --bare -b main repository
git=(git --git-dir="$work/repository" --work-tree="$root" -c user.name=test -c user.email=test@localhost)
GIT_CONFIG_GLOBAL=/dev/null "${git[@]}" -C "$root" add CMakeLists.txt build-aux include lib proto
GIT_CONFIG_GLOBAL=/dev/null "${git[@]}" commit -qm test
cmake -G Ninja -S "$here/fetch_content" -B fetched -D URL="file://$work/repository"
diff fetched/before fetched/after
# CMake takes the name of a target that this build lacks for a library of the system.
sed -n 's/.* -l\(fanmill_[a-z0-9_]*\).*/missing target: \1/p' fetched/build.ninja | diff - /dev/null
cmake --install fetched --prefix "$work/parent"
test ! -e parent
if [ "${2:-}" = --fetched-client ]; then
  cmake --build fetched -j "$(nproc)"
  runs fetched
else
  cmake --build fetched --target first_tool
  runs fetched ../client
fi
