#!/bin/sh
#SBATCH -J "two words"'#1'\#2 -c2 # it's a comment
##SBATCH --array=1-9
# SBATCH --array=1-9
  #SBATCH --array=1-9

#SBATCH	--out $HOME.log#comment
#SBATCH--mem=100
#SBATCH --mem 200
#SBATCH
#SBATCH --tasks-per-node
#SBATCH 2
# Directives have quotes, comments and abbreviations, and end at the first command.
# Expect: two words#1#2, 2, 200, 2
echo "$SLURM_JOB_NAME, $SLURM_CPUS_PER_TASK, $SLURM_MEM_PER_NODE, $SLURM_NTASKS"
#SBATCH --no-such-option
