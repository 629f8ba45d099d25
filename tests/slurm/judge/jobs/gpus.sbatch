#!/bin/sh
# All ways to ask for two GPUs give the same devices.
# Run: for options in --gres=gpu:2 --gpus=2 --gpus-per-node=2 '-n2 --gpus-per-task=1'; do
# Run:   sbatch -W $options -o "with $options" job &
# Run: done; wait
# Expect: CUDA_VISIBLE_DEVICES=0,1
env | grep -E '^(CUDA_VISIBLE|SLURM_.*GPU)' | sort
