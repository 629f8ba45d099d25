#!/bin/bash
#SBATCH -o %x-%a
# Each element waits for the same index of the array before it, and one job gathers the results.
# Run: a=$(sbatch --parsable -H -J make -a 1-3 job)
# Run: b=$(sbatch --parsable -J double -a 1-3 -d aftercorr:$a job)
# Run: scontrol release $a; sbatch -W -d afterok:$b -o all --wrap 'cat double-* | xargs'
# Expect: 2 4 6
case $SLURM_JOB_NAME in
  make) echo "$SLURM_ARRAY_TASK_ID" ;;
  double) echo $((2 * $(<"make-$SLURM_ARRAY_TASK_ID"))) ;;
esac
