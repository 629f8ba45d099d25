#!/bin/sh
#SBATCH --chdir="run 1" --input=numbers --output=logs/sum
# The files are relative to the job's folder.
# Run: mkdir -p 'run 1/logs'; seq 4 >'run 1/numbers'; sbatch -W job
# Expect: 10
awk '{ sum += $1 } END { print sum }'
echo "$PWD from $SLURM_SUBMIT_DIR"
