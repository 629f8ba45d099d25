#!/bin/bash
# The job submits an array from another folder, and waits for it.
# Expect: element 2 of inner, from FOLDER/sub, blue
mkdir sub && cd sub || exit
COLOUR=blue sbatch --wait <<'END'
#!/bin/sh
#SBATCH -J inner -a 1-2 -o %a.out
srun echo "element $SLURM_ARRAY_TASK_ID of $SLURM_JOB_NAME, from $SLURM_SUBMIT_DIR, $COLOUR"
END
cat ./*.out
