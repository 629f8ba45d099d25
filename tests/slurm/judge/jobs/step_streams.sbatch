#!/bin/bash
#SBATCH -n 3
# Each task reads all of stdin, and the lines of the tasks stay whole. The reading ends with the step.
# Expect: 20000
seq 5 | srun --label wc -l | sort
srun seq 20000 | sort -u | wc -l
srun bash -c 'printf "one "; touch .$SLURM_PROCID; await test -e .0 -a -e .1 -a -e .2; echo line'
while echo again; do sleep 0.1; done | srun head -n 1
