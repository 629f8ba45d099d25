#!/bin/bash
# Installs real workflow engines, and runs their cases under `fanmill as-slurm`, in a network without a way out.
# A PART is snakemake, submitit, lightning, dask, parsl or batchtools on two ssh hosts, or nested: Snakemake on `up --slurm`.
# .ci/run installs the packages of Debian. Exits with 77 (skipped) without them, root, namespaces or micromamba.
#   real.sh BUILD_DIR [PART...]
# shellcheck source=tests/schedulers/isolate.sh
. "$(dirname "$0")/../../schedulers/isolate.sh"
[ $# -ge 1 ] || { sed -n '2,5s/^# //p' "$0" >&2 && exit 2; }
[ $# -ge 2 ] || set -- "$1" snakemake submitit lightning dask parsl batchtools nested
require Rscript ssh /usr/sbin/sshd slurmctld slurmd sbatch
[ -d /usr/lib/R/site-library/future.batchtools ] || skip "r-cran-future.batchtools is not installed"

# All hosts see this folder as /srv. Before you change a version, read the engine's start-up for outside contacts.
tools=$(realpath -m "$here/../../build-tools/engines")
mkdir -p "$tools/work"
[ -d "$tools/debian" ] || debs "$tools/debian" snakemake python3-smart-open
if [ ! -d "$tools/conda/lib/python3.12/site-packages/lightning" ]; then
  require micromamba
  rm -rf "$tools/conda" "$tools/conda.new"
  micromamba create -qy -p "$tools/conda.new" --relocate-prefix /srv/conda -c conda-forge --override-channels \
    python=3.12 submitit=1.5 dask-jobqueue=0.9 distributed=2026.8 parsl=2026.4 lightning=2.6 pytorch-cpu nomkl
  mv "$tools/conda.new" "$tools/conda"
fi

# The ordinary user may have no access to the clone. The ssh hosts cannot see this copy.
copy=$(mktemp -d -p /tmp)
trap 'rm -rf "$copy"' EXIT
install -D -t "$copy/bin" "$1"/bin/fanmill{,-controller,-ventilator,-sink,-worker,-relay}
(cd "$here/.." && cp -rL --parents schedulers software/ssh_hosts.sh slurm/engines "$copy" && cp -r support "$copy/slurm/engines")
chmod -R a+rX "$copy"

failed=0
for part in "${@:2}"; do
  echo "== $part"
  starter=("$copy/software/ssh_hosts.sh")
  [ "$part" != nested ] || starter=("$copy/schedulers/slurm.sh" "$tools")
  # shellcheck disable=SC2016  # the inner shell expands the variables
  unshare --mount sh -ec 'mount --bind "$0" /srv; mount -t tmpfs none /srv/work; exec "$@"' "$tools" "${starter[@]}" \
    env PATH="$copy/bin:/srv/debian/usr/bin:/srv/conda/bin:/usr/bin:/bin" \
    timeout 1200 "$copy/slurm/engines/part.sh" "$part" </dev/null || { [ $? != 77 ] || exit 77; failed=1; }
done
exit $failed
