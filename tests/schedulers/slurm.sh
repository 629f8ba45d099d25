#!/bin/bash
# Runs the command as an ordinary user of a real Slurm, with one node of 8 CPUs. Slurm must be installed, so TOOLS
# stays unused. Root runs the commands of BEFORE_SLURM before the daemons start, for example to edit $SLURM_CONF.
#   [BEFORE_SLURM=COMMANDS] slurm.sh TOOLS COMMAND...
# shellcheck source=tests/schedulers/isolate.sh
. "$(dirname "$0")/isolate.sh"
require slurmctld slurmd sbatch
isolate "$@"
export SLURM_CONF=$W/slurm.conf
mkdir "$W/slurm" "$W/spool"
cat >"$SLURM_CONF" <<END
ClusterName=test
SlurmctldHost=head
SlurmUser=root
AuthType=auth/none
CredType=cred/none
StateSaveLocation=$W/slurm
SlurmdSpoolDir=$W/spool
MailProg=/bin/true
ProctrackType=proctrack/linuxproc
SelectType=select/cons_tres
SelectTypeParameters=CR_CPU
SlurmdParameters=config_overrides
MaxJobCount=200
MpiDefault=none
NodeName=head CPUs=8 RealMemory=4000
PartitionName=main Nodes=ALL Default=YES State=UP
END
bash -ec "${BEFORE_SLURM:-}"
slurmctld -D >"$W/slurmctld.log" 2>&1 &
slurmd -D >"$W/slurmd.log" 2>&1 &
within 60 sh -c 'sinfo --noheader --format=%T | grep -x idle'
as_user "${@:2}"
