#!/bin/bash
# Creates a conda environment with PyTorch and two hosts with a real sshd, and runs training_cases.sh as an ordinary user.
# Exits with 77 (skipped) without root, namespaces or micromamba.
#   training.sh BUILD_DIR
# shellcheck source=tests/schedulers/isolate.sh
. "$(dirname "$0")/../schedulers/isolate.sh"
[ $# = 1 ] || { sed -n '2,4s/^# //p' "$0" >&2 && exit 2; }
require micromamba ssh /usr/sbin/sshd

# The ordinary user may have no access to the clone.
copy=$(mktemp -d -p /tmp)
trap 'rm -rf "$copy"' EXIT
chmod 755 "$copy"
cp -r "$here" "$here/../software" "$copy"
micromamba create -qy -p "$copy/conda" -c conda-forge --override-channels --no-pyc python=3.14 nomkl pytorch-cpu numpy \
  pyzmq protobuf cloudpickle zstandard pip setuptools
site=$copy/conda/lib/python3.14/site-packages
cp "$1"/bin/fanmill{,-controller,-ventilator,-sink,-worker,-relay} "$copy/conda/bin"
cp -rL "$1/python/fanmill" "$site"
# The files are hard links into the cache of micromamba, so they keep their owner.
find "$copy" -type d -exec chown 4242 {} +

"$copy/software/ssh_hosts.sh" env PATH="$copy/conda/bin:/usr/bin:/bin" CONDA_PREFIX="$copy/conda" \
  timeout 2400 "$copy/software/training_cases.sh" </dev/null
