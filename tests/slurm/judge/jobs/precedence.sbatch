#!/bin/sh
#SBATCH --job-name=directive --mem=100 --output=directive.out --nodes=2
# The command line overrides the environment, which overrides the directives.
# Run: SBATCH_JOB_NAME=variable SBATCH_MEM_PER_NODE=200 sbatch -W -N1 --mem=300 job
# Expect: variable 300
echo "$SLURM_JOB_NAME $SLURM_MEM_PER_NODE"
