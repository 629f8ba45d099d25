#!/bin/bash
#SBATCH --ntasks=2 --gres=gpu:2
# Steps wait for a free GPU, and each has its own number.
# Expect: 8 steps
for _ in {1..8}; do
  srun -Q --exclusive -n1 --gres=gpu:1 bash -ec \
    'mkdir .gpu$CUDA_VISIBLE_DEVICES; sleep 0.3; rmdir .gpu$CUDA_VISIBLE_DEVICES; touch part.$SLURM_STEP_ID' &
done
wait
echo "$(ls part.* | wc -l) steps"
