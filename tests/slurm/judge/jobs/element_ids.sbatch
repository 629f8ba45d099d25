#!/bin/bash
#SBATCH -a 1-3 -o %a
# The id of each element is a seed of its own in awk, and the last element has the array's id.
# Run: sbatch -W job; cat .seed? | sort -u | wc -l
# Expect: 3
# Expect: I have the id of the array
awk "BEGIN { srand($SLURM_JOB_ID); print rand() }" >".seed$SLURM_ARRAY_TASK_ID"
[ "$SLURM_JOB_ID" != "$SLURM_ARRAY_JOB_ID" ] || echo "I have the id of the array"
