#!/bin/sh
#SBATCH --ntasks=2 --gpus-per-task=1
# Each task sees only its own GPU.
# Expect: task 1 has GPU 1
srun sh -c 'echo "task $SLURM_PROCID has GPU $CUDA_VISIBLE_DEVICES"' | sort
