#!/bin/bash
# Builds a site with a real Slurm, rclone and MinIO, and runs the story of together.py there. The site has no route to the outside.
# COMMAND replaces the story, and runs as root. Exits with 77 (skipped) without root, namespaces, nftables, Slurm or micromamba.
# With --far, the laptop and the second node stand behind slow and distant links.
#   together.sh BUILD_DIR [--far] [COMMAND...]
root=$(cd "$(dirname "$0")/../.." && pwd)
[ $# -ge 1 ] || { sed -n '2,/^root/s/^# //p' "$0" >&2 && exit 2; }
# shellcheck source=tests/team/machines.sh
. "$root/tests/team/machines.sh"
require slurmctld slurmd sbatch
build=$(realpath "$1") tools=$root/build-tools/objects
fetch "$tools" rclone rclone
fetch "$tools" minio-server minio
isolate "$@"
install_fanmill "$build"
install "$tools"/{rclone/bin/rclone,minio-server/bin/minio} /usr/local/bin

unset "${!AWS_@}" "${!MINIO_@}" "${!RCLONE_@}" "${!SLURM_@}"
export TEST_RCLONE=/usr/local/bin/rclone TEST_S3_SERVER=10.99.0.1:9000
as_user env MINIO_ROOT_USER=key-of-the-tests MINIO_ROOT_PASSWORD=secret-of-the-tests MINIO_{BROWSER,UPDATE}=off \
  /usr/local/bin/minio server --address $TEST_S3_SERVER "$W/home/objects" >"$W/minio.log" 2>&1 &

rm -rf /etc/slurm
mkdir /etc/slurm /run/slurm
cat >/etc/slurm/slurm.conf <<END
ClusterName=test
SlurmctldHost=head
SlurmUser=root
AuthType=auth/none
CredType=cred/none
StateSaveLocation=/run/slurm
SlurmdSpoolDir=/tmp/slurmd
SlurmdPidFile=/tmp/slurmd.pid
MailProg=/bin/true
ProctrackType=proctrack/linuxproc
SelectType=select/cons_tres
SelectTypeParameters=CR_CPU
SlurmdParameters=config_overrides
MpiDefault=none
GresTypes=gpu
NodeName=node[1-2] CPUs=4 RealMemory=4000 Gres=gpu:1
PartitionName=main Nodes=ALL Default=YES State=UP
END
echo 'Name=gpu File=/dev/full' >/etc/slurm/gres.conf # Any device can stand for a GPU.

add_user ada
add_user ben
install -d -m 700 -o ada /run/shared
add_machine server
add_machine laptop
admit_only server 'tcp dport 7000'
ip link set eth1 master switch
# The nodes have neither Fanmill, rclone nor Python.
python=$(realpath /usr/bin/python3)
for node in node1 node2; do
  add_machine $node "mount -t tmpfs none /usr/local; mount --bind /dev/null $python; mount -t tmpfs none ${python/bin/lib}"
done
shift
if [ "${1:-}" = --far ]; then
  # shellcheck source=tests/schedulers/far.sh
  . "$root/tests/schedulers/far.sh"
  move_far "$build/bin/slow_link" laptop 5 150
  move_far "$build/bin/slow_link" node2 20 80
  export TEST_IS_FAR=1
  shift
fi
slurmctld -D >"$W/slurmctld.log" 2>&1 &
for node in node1 node2; do nsenter -t "$(cat "$W/$node.pid")" -m -u -n -p slurmd -D >"$W/slurmd-$node.log" 2>&1 & done
within 180 sh -c 'sinfo --noheader --format=%D:%T | grep -x 2:idle'
within 180 python3 "$root/tests/objects/store.py"

[ $# -gt 0 ] || set -- python3 "$root/tests/release/together.py"
PYTHONPATH=$root/tests:$root/tests/team:$root/tests/objects "$@"
