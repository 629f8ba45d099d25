#!/bin/sh
#SBATCH -J name
# The names of the output files have patterns.
# Run: for name in %j_%J_%A_%a %x_%u_%N_%n_%3t_%s 100%%_%z_% "$PWD"'/a\%j' none 'a b;$(c)*'; do
# Run:   sbatch -W -o "$name" job &
# Run: done; wait
# Expect: == file name_alice_head_0_000_batch
echo out
