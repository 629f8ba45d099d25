#!/bin/sh
# A job fails without running if it cannot open its files.
# Run: for option in --output=job/file --input=nothing --chdir=nowhere; do
# Run:   sbatch -W $option job 2>/dev/null; echo "$option: $?"
# Run: done
# Expect: --input=nothing: 1
touch "$SLURM_SUBMIT_DIR/ran"
