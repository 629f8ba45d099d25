#!/bin/bash
#SBATCH --array=2-9:3
# Each element reads its line, and has its own id. The highest exit code counts.
# Run: printf 'sample %s\n' {a..i} >samples; sbatch -W job; echo "code $?"; sort -u .ids | wc -l
# Expect: code 5
sed -n "${SLURM_ARRAY_TASK_ID}p" samples
env | grep ^SLURM_ARRAY | sort
echo "$SLURM_JOB_ID" >>.ids
exit $((SLURM_ARRAY_TASK_ID % 7))
