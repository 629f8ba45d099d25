#!/bin/sh
#SBATCH -J piped -o %x.out
# A job comes from stdin or from --wrap.
# Run: sbatch -W --parsable <job
# Run: sbatch -W -o %x.out --wrap 'echo a b | awk "{ print \$2 }"; echo {} $SLURM_JOB_NAME; exit 9'
# Expect: {} wrap
echo "$SLURM_JOB_NAME"
