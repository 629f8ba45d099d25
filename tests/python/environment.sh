#!/bin/sh
# Runs tests of the Python package with another Python. Exits with 77 (skipped) if it needs micromamba and lacks it.
#   environment.sh BUILD_DIR PYTHON TEST...  with this interpreter
#   environment.sh BUILD_DIR 3.14 TEST...    with this version from conda-forge, PyTorch, JAX and other libraries
set -eu
[ $# -ge 3 ] || { sed -n '2,4s/^# //p' "$0" >&2; exit 2; }
build=$1
python=$2

case $2 in
  3.*)
    command -v micromamba >/dev/null || { echo "skipped: micromamba is not installed"; exit 77; }
    work=$(mktemp -d)
    trap 'rm -rf "$work"' EXIT
    trap 'exit 130' HUP INT TERM
    micromamba create -qy -p "$work/conda" -c conda-forge --override-channels --no-pyc "python=$2" \
      cloudpickle protobuf pyzmq zstandard nomkl pytorch-cpu jax 'jaxlib=*=cpu*' \
      dask-core ipython joblib matplotlib-base mpmath pandas pyarrow scikit-learn tqdm xarray
    python=$work/conda/bin/python
    ;;
esac

shift 2
failed=
for test; do
  echo "${test##*/}"
  timeout 1800 "$(dirname "$0")/../run" --build "$build" --python "$python" "$test" --quiet </dev/null ||
    failed="$failed ${test##*/}"
done
[ -z "$failed" ] || { echo "FAILED with $("$python" --version):$failed"; exit 1; }
