#!/bin/sh
# Installs Fanmill from its source with pip: the last commit into a venv, with the libraries of Debian, and
# the folder into the conda environment that the message of a failed build recommends.
# pip uses no index. Exits with 77 (skipped) without micromamba.
set -eu
root=$(cd "$(dirname "$0")/../.." && pwd)
command -v micromamba >/dev/null || { echo "skipped: micromamba is not installed" >&2; exit 77; }
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 130' HUP INT TERM
cd "$work"

create() { micromamba create -q -y -c conda-forge scikit-build-core -p "$@"; }
install="pip install --no-index --no-build-isolation"

# check PREFIX: the installation has to work while its environment is inactive.
check() {
  [ "$("$1/bin/fanmill" run -k echo ::: a b | xargs)" = "a b" ]
  PATH=$1/bin:$PATH "$root/tests/deploy/first_jobs.sh" "$root"
  "$1/bin/python" -c 'import fanmill, importlib.metadata
assert fanmill.__version__ == importlib.metadata.version("fanmill")
with fanmill.local(1) as cluster:
    assert list(cluster.map(abs, [-1])) == [1]
with fanmill.Executor(1) as pool:
    assert pool.submit(lambda: 2).result() == 2'
  echo "ok: Fanmill works in $1"
}

create "$work/python" python=3.10 pip cloudpickle protobuf pyzmq zstandard
python/bin/python -m venv --without-pip --system-site-packages venv
# shellcheck disable=SC2086  # the words are a command
if PKG_CONFIG_LIBDIR=/none venv/bin/python -m $install "$root" >failure 2>&1; then
  echo "FAILED: the build needs no libzmq" && exit 1
fi
packages=$(sed -n '/micromamba create/,/[^\\]$/p' failure | sed 's/.*-c conda-forge//; s/\\$//' | xargs)
[ -n "$packages" ] || { cat failure; echo "FAILED: the message names no cure"; exit 1; }

# With the usual compiler name and build folder, ccache finds what ./run has compiled.
# shellcheck disable=SC2086  # the words are a command
CXX=c++ venv/bin/python -m $install -C build-dir=build "git+file://$root"
check "$work/venv"

# shellcheck disable=SC2086  # the words are packages
create "$work/conda" $packages
# Without optimisation, the build takes half as long.
# shellcheck disable=SC2086  # the words are a command
micromamba run -p "$work/conda" $install -C cmake.build-type=Debug -C cmake.define.CMAKE_CXX_FLAGS_DEBUG=-O0 "$root"
check "$work/conda"
