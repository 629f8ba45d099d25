#!/bin/bash
#SBATCH -a 1-3
# A cancel of one element leaves the others alone.
# Run: id=$(sbatch --parsable -H job); scancel ${id}_2; scontrol release $id; await has_ended $id
# Expect: element 3
echo "element $SLURM_ARRAY_TASK_ID"
