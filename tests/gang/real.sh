#!/bin/bash
# Installs MPICH, Open MPI 4 and 5 and PyTorch from conda-forge, and runs real_cases.py with them.
# Exits with 77 (skipped) without root, namespaces, nftables or micromamba.
#   real.sh BUILD_DIR [ARGUMENT...]   the arguments go to unittest
root=$(cd "$(dirname "$0")/../.." && pwd)
[ -x "${1:-}/bin/fanmill" ] || { sed -n '2,/^root/s/^# //p' "$0" >&2 && exit 2; }
# shellcheck source=tests/schedulers/isolate.sh
. "$root/tests/schedulers/isolate.sh"
require cc nft

export MPI_TOOLS=${MPI_TOOLS:-$root/build-tools/mpi}

# create NAME PROGRAM PACKAGE...: installs the packages into an environment, unless it has the program.
create() {
  [ ! -x "$MPI_TOOLS/$1/bin/$2" ] || return 0
  require micromamba
  rm -rf "${MPI_TOOLS:?}/$1"
  micromamba create -qy -p "$MPI_TOOLS/$1" -c conda-forge --override-channels "${@:3}"
}
create mpich mpiexec mpich
create openmpi mpiexec openmpi
create openmpi4 mpiexec 'openmpi=4.1.*=h*'
create torch torchrun python=3.12 pytorch-cpu nomkl numpy

[ $# != 1 ] || "$1/bin/meeting_test" --gtest_filter="*MostParts"
exec "$root/tests/run" --build "$1" "$root/tests/gang/real_cases.py" "${@:2}"
