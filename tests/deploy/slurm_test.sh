#!/bin/bash
# fanmill up --slurm with a real Slurm: a controller and three nodes on this machine, in namespaces of their
# own. Nothing outside them is touched, and all of their processes end with the test. Fanmill runs as an ordinary
# user, because Slurm shows more to root. Exits with 77 (skipped) where Slurm is not installed, or namespaces are
# not allowed.
#   slurm_test.sh BUILD_DIR
# shellcheck disable=SC2317  # "check" and "within" call the functions
set -euo pipefail

skip() {
  echo "skipped: $*"
  exit 77
}

if [ -z "${FANMILL_SLURM_TEST:-}" ]; then
  [ "$(id -u)" = 0 ] || skip "only root can make namespaces"
  for program in slurmctld slurmd sbatch unshare setpriv ip; do
    command -v "$program" >/dev/null || skip "there is no $program"
  done
  unshare -nmpf --mount-proc true 2>/dev/null || skip "namespaces cannot be made here"
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  FANMILL_SLURM_TEST=$work unshare -nmpf --mount-proc --kill-child "$0" "$@" </dev/null
  exit
fi

bin=$(cd "$1/bin" && pwd)
work=$FANMILL_SLURM_TEST
export HOME=$work/home FANMILL_STATE=$work/home/cluster SLURM_CONF=$work/slurm.conf PATH=$work/user:$PATH
unset FANMILL_CONTROLLER FANMILL_KEY
umask 022
chmod 755 "$work"
mkdir -p "$HOME/start" "$work"/{slurm,spool,bin,user}
chown -R nobody "$HOME"
mount --bind "$bin" "$work/bin" # the user may have no access to the build directory
cat >"$work/user/fanmill" <<USER
#!/bin/sh
exec setpriv --reuid nobody --regid $(id -g nobody) --clear-groups "$work/bin/fanmill" "\$@"
USER
chmod +x "$work/user/fanmill"
cd "$HOME"
# Slurm resolves numeric addresses only on a machine that has one besides 127.0.0.1.
address=10.99.15.1
ip link set lo up
ip addr add $address/32 dev lo
host=$(hostname -s)
cat >"$SLURM_CONF" <<CONFIG
ClusterName=test
SlurmctldHost=$host($address)
SlurmctldPort=16817
SlurmUser=root
AuthType=auth/none
CredType=cred/none
StateSaveLocation=$work/slurm
SlurmdSpoolDir=$work/spool/%n
SlurmctldPidFile=$work/slurmctld.pid
SlurmdPidFile=$work/%n.pid
SlurmctldLogFile=$work/slurmctld.log
SlurmdLogFile=$work/%n.log
ProctrackType=proctrack/linuxproc
SelectType=select/cons_tres
SelectTypeParameters=CR_CPU
SlurmdParameters=config_overrides
MpiDefault=none
GresTypes=gpu
NodeName=DEFAULT RealMemory=1000
NodeName=n1 NodeHostname=$host NodeAddr=127.0.1.1 Port=17001 CPUs=2
NodeName=n2 NodeHostname=$host NodeAddr=$address Port=17002 CPUs=2
NodeName=n3 NodeHostname=$host NodeAddr=$address Port=17003 CPUs=3 Gres=gpu:1
PartitionName=main Nodes=ALL Default=YES State=UP
PartitionName=owners Nodes=ALL Hidden=YES State=UP
CONFIG
echo "NodeName=n3 Name=gpu File=/dev/full" >"$work/gres.conf" # any device can stand for a GPU

failed=0
check() { # check WHAT CONDITION...
  local what=$1
  shift
  if "$@"; then echo "ok: $what"; else echo "FAILED: $what"; failed=1; fi
}
within() { # within SECONDS CONDITION...: waits until it holds
  local end=$((SECONDS + $1))
  shift
  until "$@"; do
    [ $SECONDS -lt $end ] || return 1
    sleep 0.1
  done
}
jobs_are() { [ "$(squeue --all --noheader --array --format=%i | wc -l)" = "$1" ]; }
has_line() { [ -s "$1" ]; }
status_has() { grep -q -- "$1" <(fanmill status); }
nodes_are_idle() { [ "$(sinfo --noheader --format=%T | sort -u)" = idle ]; }

slurmctld -D 2>/dev/null &
for node in n1 n2 n3; do slurmd -D -N $node 2>/dev/null & done
within 30 nodes_are_idle 2>/dev/null || { tail "$work"/*.log; echo "FAILED: Slurm does not start"; exit 1; }

up=(fanmill up --slurm --time 00:05:00 --max-workers 3 --idle-timeout 3s --slots 2)
check "a cluster without workers starts" env -C start SBATCH_PARTITION=owners SBATCH_ACCOUNT=grant7 "${up[@]}"
rmdir start # sbatch does not work in a deleted directory
check "another Slurm cluster is refused" grep -q "login node of that cluster" <("${up[@]}" -- -M other 2>&1)
check "it listens where the nodes reach it" grep -q "^$address:" "$FANMILL_STATE/address"
check "it requests no job without tasks" within 10 status_has "no tasks are waiting"

# Each task declares a minute, so that it needs a slot of its own, and ends once tasks run on two nodes.
cat >"$work/task" <<TASK
echo "\$SLURMD_NODENAME" >>"$HOME/nodes"
until [ "\$(sort -u "$HOME/nodes" | wc -l)" -ge 2 ]; do sleep 0.1; done
echo "\$SLURM_JOB_PARTITION \$SLURM_JOB_ACCOUNT" >"$HOME/settings"
TASK
check "jobs come with the tasks, on several nodes" timeout 60 fanmill submit --wait --expect 1m -- sh "$work/task" \
  ::: 1 2 3 4 5 6
check "they have the user's partition and account" grep -qx "owners grant7" settings
check "they end when they are idle" within 30 jobs_are 0

# Each task reports its job. The CPU batch ends only after the GPU batch, so both have jobs at once.
cat >"$work/task" <<'TASK'
echo "$SLURM_CPUS_PER_TASK ${SLURM_MEM_PER_NODE:-all} ${CUDA_VISIBLE_DEVICES:-none}"
[ "$1" = gpu ] || until [ -e "$HOME/gpu-ended" ]; do sleep 0.1; done
TASK
outputs_are() { fanmill wait "$1" --timeout 60s && [ "$(fanmill results "$1" | sort -u)" = "$2" ]; } # BATCH LINE
refused=$(fanmill submit --need gpu=3 -- true ::: 1)
licence=$(fanmill submit --need licence=1 -- true ::: 1)
wide=$(fanmill submit --cpus 2 --memory 300M -- sh "$work/task" ::: cpu)
gpu=$(fanmill submit --expect 1m --need gpu=1 -- sh "$work/task" ::: gpu gpu)
check "a job has no more GPUs than a node, and its tasks get them" outputs_are "$gpu" "1 all 0"
check "the comment of a job records its shape" \
  within 30 eval 'squeue --all --format=%k | grep -qx fanmill:cpus=2:mem=300M'
touch "$HOME/gpu-ended"
check "another job has CPUs and memory" outputs_are "$wide" "2 556 none"
check "status shows a refused shape" within 20 status_has "for tasks with 3 gpu: sbatch failed"
check "and a batch that no job suits" status_has "batch $licence gets no jobs: it needs licence"
fanmill cancel "$refused" >/dev/null
fanmill cancel "$licence" >/dev/null
check "an offer for all jobs is refused" grep -q "do not apply to Slurm jobs" <("${up[@]}" --offer gpu=0 2>&1)
within 30 jobs_are 0

# The first attempt waits for ever, and its job is cancelled.
cat >"$work/task" <<TASK
echo "\$SLURM_JOB_ID" >>"$HOME/attempts"
[ "\$(wc -l <"$HOME/attempts")" -gt 1 ] || exec sleep 1000
TASK
batch=$(fanmill submit -- sh "$work/task" ::: 1)
check "a task starts" within 30 has_line "$HOME/attempts"
check "status shows its job in the hidden partition" within 40 status_has "job [0-9_]* on n[1-3]: running"
scancel "$(head -n 1 "$HOME/attempts")"
check "a task whose job was cancelled does not fail" fanmill wait "$batch" --timeout 90s
check "it ran again in another job" test "$(sort -u "$HOME/attempts" | wc -l)" = 2

key=$(tail -n 1 "$FANMILL_STATE/cluster.key")
check "Slurm has not stored the key" test "$(grep -rlF -- "$key" "$work/slurm" "$work/spool" | wc -l)" = 0

"${up[@]}" -- --partition=nope 2>"$work/refused"
check "a wrong partition is reported at once" grep -q "nope" "$work/refused"
within 30 jobs_are 0
timeout 120 fanmill submit --wait -- true ::: 1 2>"$work/waiting" &
waiting=$!
check "and as the reason why there are no workers" within 20 status_has "nope.*next attempt in 1 min"
check "submit --wait prints the reason" within 20 grep -q "Slurm: .*nope" "$work/waiting"
check "it leaves no jobs" jobs_are 0

"${up[@]}" -- --partition=main 2>/dev/null
check "with the right partition the batch goes on" wait $waiting

# The script adds a bad node to those that the user excludes.
excluded() {
  local line
  line=$(env FANMILL_FLEET=avoid FANMILL_FLEET_FOLDER="$work" FANMILL_JOB_{COUNT=1,CPUS=0,MIB=0,GPUS=0,SECONDS=60,SCRIPT=/dev/null} \
    FANMILL_JOB_AVOID="$1" sh -c "$(fanmill up --print-scheduler slurm)" slurm submit --begin=now+600 "${@:2}")
  squeue --noheader --format=%x "--jobs=${line#job }"
  scancel --name=avoid
}
check "a job avoids only a part of the nodes" test "$(excluded 'n1 n2 n3')" = n1
check "and keeps the user's exclusions" test "$(excluded n1 -x n2)" = 'n[1-2]'
check "but never avoids its last node" test "$(excluded n1 '--exclude=n[2-3]')" = 'n[2-3]'

# Jobs that wait, and nothing that watches them.
within 30 jobs_are 0
for node in n1 n2 n3; do scontrol update nodename=$node state=drain reason=test; done
fanmill submit -- true ::: 1 >/dev/null
check "a job waits for the nodes" within 30 jobs_are 1
check "status has the reason" within 45 status_has "cannot start: its nodes are not available"
check "so has the doctor" grep -q "PROBLEM  slurm .*its nodes are not available" <(fanmill doctor)
pid=$(awk '$3 == "allocate" {pid = $1} END {print pid}' "$FANMILL_STATE/pids")
kill -9 "$pid"
check "fanmill allocate starts again" within 10 status_has "Restarted: allocate"
check "the cluster goes down" fanmill down
check "a plain up uses Slurm again" test "$(fanmill up 2>&1 | grep -c "remembered: --slurm --time 5m")" = 1
check "for the batch that continues" within 30 jobs_are 1
check "and starts no worker here" test "$(grep -c worker- "$FANMILL_STATE/pids")" = 0
check "that cluster goes down too" fanmill down
check "without a job that is left" jobs_are 0
check "and without the key" test "$(find "$HOME" -name key | wc -l)" = 0
check "the logs of the jobs stay" grep -q event=started "$FANMILL_STATE"/log/job-*.log
exit $failed
