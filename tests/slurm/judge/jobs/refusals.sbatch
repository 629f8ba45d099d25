#!/bin/sh
#SBATCH -J refused
# Invalid requests and --test-only submit nothing. The texts and codes of the errors differ.
# Run: for options in -t1h --mem=1.5G -a3-1 -n0 -dafterok: '--mem=1 --mem-per-cpu=1' --test-only; do
# Run:   sbatch $options job 2>/dev/null || echo "refused $options"
# Run: done
# Run: for edit in 1d 's/$/\r/' '2s/$/ stray/' '2s/$/"/'; do
# Run:   sed "$edit" job | sbatch 2>/dev/null || echo "refused $edit"
# Run: done
# Run: squeue -h -t all -n refused
# Expect: refused -t1h
touch ran
