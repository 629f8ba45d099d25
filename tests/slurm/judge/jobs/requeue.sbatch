#!/bin/bash
#SBATCH --output=log --open-mode=append
# The job requeues itself once, and its follower sees the result of the second attempt.
# Run: id=$(sbatch --parsable job); sbatch -QW -d afterok:$id -o follower --wrap 'cat result'; outcome $id
# Expect: all
echo "restarts: ${SLURM_RESTART_COUNT-none}"
[ ! -e result ] || exec echo all >result
echo half >result
scontrol requeue "$SLURM_JOB_ID"
exec sleep 600
