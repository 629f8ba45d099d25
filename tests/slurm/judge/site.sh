#!/bin/bash
# Prepares the namespaces of tests/schedulers/slurm.sh for compare.py, before Slurm starts.
set -euo pipefail
: "${W:?only slurm.sh may run this script}" "${SLURM_CONF:?}"

# The node gets two pretended GPUs and a feature. Jobs start at once, and their ids stand out from other numbers.
# A requeued job waits until its credential has expired.
sed -i 's/^NodeName=.*/& Gres=gpu:2 Features=fast/; /^MaxJobCount=/d' "$SLURM_CONF"
echo 'Name=gpu File=/dev/zero,/dev/full' >"$W/gres.conf"
cat >>"$SLURM_CONF" <<END
GresTypes=gpu
FirstJobId=7700000
SchedulerParameters=batch_sched_delay=0,sched_interval=1
DependencyParameters=kill_invalid_depend
AuthInfo=cred_expire=10
END

mkdir /run/mpi
mount --bind "$MPI_TOOLS" /run/mpi

# Slurm starts the ranks of Open MPI with this library. /usr is an overlay here.
cp -a /run/mpi/pmix/usr/lib /usr
cd /usr/lib/*/pmix2/lib
ln -sf libpmix.so.2.* libpmix.so
