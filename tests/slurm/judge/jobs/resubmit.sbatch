#!/bin/bash
#SBATCH -J round -o rounds --open-mode=append
# The job submits its own successor.
# Run: sbatch job 1; await test -s .last; outcome $(<.last)
# Expect: round 3
echo "round $1"
if (($1 == 3)) || ! sbatch --dependency="afterok:$SLURM_JOB_ID" "$0" $(($1 + 1)); then
  echo "$SLURM_JOB_ID" >.last
fi
