#!/bin/bash
#SBATCH --job-name=align        # the name in the queue
#SBATCH --partition=main
#SBATCH --account=lab7
#SBATCH --nodes=1
#SBATCH --ntasks=1
#SBATCH --cpus-per-task=2
#SBATCH --mem=1GB
#SBATCH --time=0-00:10:00
#SBATCH --constraint=fast
#SBATCH --nodelist=head
#SBATCH --mail-type=END,FAIL
#SBATCH --mail-user=alice@example.org
#SBATCH --output=%x.%j.out
#SBATCH --error=%x.%j.err
# This job has a usual header, and works in a temporary folder.
# Expect: 2 threads and 1024 MiB on head
set -euo pipefail
work=$TMPDIR/$USER-$SLURM_JOB_ID
mkdir "$work"
trap 'rm -r "$work"' EXIT
cd "$work"
echo "$SLURM_CPUS_PER_TASK threads and $SLURM_MEM_PER_NODE MiB on $SLURMD_NODENAME"
seq 5 | sort -r --parallel="$SLURM_CPUS_PER_TASK" >sorted
cp -v sorted "$SLURM_SUBMIT_DIR" >&2
