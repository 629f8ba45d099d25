#!/bin/sh
# Builds Fanmill with plain CMake against the current compiler and libraries of conda-forge, for glibc 2.28.
# The programs must work, and must print the same texts as those in BUILD.
# Exits with 77 (skipped) without micromamba.
#   conda_test.sh BUILD
set -eu
root=$(cd "$(dirname "$0")/../.." && pwd)
work=$root/build-conda
command -v micromamba >/dev/null || { echo "skipped: micromamba is not installed" >&2; exit 77; }

# docs/INSTALL.md names the same packages.
[ -d "$work/env" ] || micromamba create -q -y -p "$work/env" -c conda-forge gxx_linux-64 \
  sysroot_linux-64=2.28 cmake ninja pkg-config libprotobuf libabseil 'spdlog>=1.15' cli11 \
  nlohmann_json libsqlite zeromq cppzmq libmicrohttpd nettle zstd libarchive libdeflate libutf8proc tomlplusplus
in_env() { micromamba run -p "$work/env" "$@"; }
# Without optimisation, the build takes half as long.
in_env cmake -S "$root" -B "$work" -G Ninja -DFANMILL_BUILD_TESTS=OFF -DFANMILL_BUILD_BENCH=OFF \
  -DCMAKE_BUILD_TYPE=Debug -DCMAKE_CXX_FLAGS_DEBUG=-O0
in_env cmake --build "$work"
in_env cmake --install "$work" --prefix "$work/installed" >/dev/null

"$root/tests/deploy/same_texts.py" "$1" "$work/installed"
"$work/installed/bin/fanmill" demo
[ "$("$work/installed/bin/fanmill" run -k echo ::: a b | xargs)" = "a b" ]
"$root/tests/run" --build "$work" "$root/tests/dashboard/http_test.py"
"$root/tests/deploy/hosts_test.sh" "$work"
