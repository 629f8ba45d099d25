#!/bin/bash
#SBATCH --array=12,0,3-4,3%1 --output=part-%3a-%A-%j
# The elements run one at a time, in the order of their indexes.
# Expect: == file part-012-ID-ID
echo "start $SLURM_ARRAY_TASK_ID" >>order
ls "part-$(printf %03d "$SLURM_ARRAY_TASK_ID")-$SLURM_ARRAY_JOB_ID-$SLURM_JOB_ID"
squeue -h -j "$SLURM_ARRAY_JOB_ID" -t running -o %i
echo "end $SLURM_ARRAY_TASK_ID" >>order
