#!/bin/bash
# Runs the scripts of jobs/ on a real Slurm and on Fanmill, and compares the results; see compare.py.
# It needs root and micromamba, and exits with 77 (skipped) where Slurm cannot run.
#   run.sh BUILD_DIR [SCRIPT...]
#   run.sh BUILD_DIR --draw COUNT [--seed FIRST] [--slurm-twice]
# --draw takes the scripts of draw.py instead, from a random seed on. --slurm-twice compares Slurm with itself.
root=$(cd "$(dirname "$0")/../../.." && pwd)
[ -x "${1:-}/bin/fanmill" ] || { sed -n '2,/^root/s/^# //p' "$0" >&2 && exit 2; }
# shellcheck source=tests/schedulers/isolate.sh
. "$root/tests/schedulers/isolate.sh"
require slurmctld cc

export MPI_TOOLS=$root/build-tools/mpi
fetch "$MPI_TOOLS" mpich mpiexec
fetch "$MPI_TOOLS" openmpi mpiexec
[ -d "$MPI_TOOLS/pmix" ] || debs "$MPI_TOOLS/pmix" '~n^libpmix2' '~n^libevent-core-2' '~n^libevent-pthreads-2'

# The ordinary user may have no access to the clone.
copy=$(mktemp -d -p /tmp)
trap 'rm -rf "$copy"' EXIT
mkdir "$copy"/{bin,jobs}
cp "$1"/bin/fanmill{,-controller,-ventilator,-sink,-worker,-relay} "$copy/bin"
shift
judge=$root/tests/slurm/judge
[ $# != 0 ] || set -- "$judge"/jobs/*
limit_s=1200
if [ "$1" = --draw ]; then
  limit_s=$((limit_s + 10 * ${2:-0}))
else
  cp "$@" "$copy/jobs"
  set -- "$copy"/jobs/*
fi
cp "$judge"/{*.py,site.sh} "$copy"
for mpi in mpich openmpi; do
  cc -o "$copy/bin/ranks-$mpi" "$judge/ranks.c" -I"$MPI_TOOLS/$mpi/include" -L"$MPI_TOOLS/$mpi/lib" -lmpi \
    -Wl,-rpath,"/run/mpi/$mpi/lib" -Wl,--allow-shlib-undefined
done
chmod -R a+rX "$copy"

BEFORE_SLURM=$copy/site.sh "$root/tests/schedulers/slurm.sh" "$MPI_TOOLS" \
  env PATH="$copy/bin:/usr/bin:/bin" timeout $limit_s "$copy/compare.py" "$@" </dev/null
