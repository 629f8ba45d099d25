#!/bin/bash
# Each request sets its own variables, and no others.
# Run: for options in -N1 -n3 -c2 '-n2 -c2' --ntasks-per-node=3 --mincpus=3 '-N1-4 -n2' --mem=0 \
# Run:     --mem=102401K '--mem-per-cpu=1g -c2' '-A lab' -a4; do
# Run:   sbatch -W $options -o "with $options" job &
# Run: done; wait
# Expect: SLURM_MEM_PER_NODE=101
env | grep -E '^(SLURM|ENVIRONMENT=|HOSTNAME=|TMPDIR=|OMP_)' | sed "s/_PID=$$\$/_PID=the script's/" | sort
