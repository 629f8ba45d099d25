#!/bin/sh
# Without --ntasks, the number of tasks follows from the GPUs or from the CPUs.
# Run: sbatch -QW -o per-task --gpus=2 --gpus-per-task=1 job
# Run: sbatch -QW -o per-gpu --gpus=2 --ntasks-per-gpu=2 job
# Run: sbatch -QW -o by-cpus -c4 job -c2
# Expect: task 3 has GPU 1
srun "$@" sh -c 'echo "task $SLURM_PROCID has GPU $CUDA_VISIBLE_DEVICES"' | sort
