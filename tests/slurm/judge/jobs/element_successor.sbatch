#!/bin/bash
#SBATCH -a 1-2 -o /dev/null
# Each element submits a successor, which starts after that element's end.
# Run: sbatch -W job; for id in $(cat .next?); do outcome $id; done
# Expect: state of 1
i=$SLURM_ARRAY_TASK_ID
sbatch --parsable -d "afterany:$SLURM_JOB_ID" -o "after$i" --wrap "cat state$i" >".next$i"
echo "state of $i" >"state$i"
