#!/bin/bash -l
#SBATCH -n 2
# The profile of a login shell resets PATH, and the job still finds Slurm's commands.
# Expect: a task
srun echo a task
scontrol show hostnames "$SLURM_JOB_NODELIST"
