#!/bin/bash
#SBATCH --ntasks=2
# Steps run side by side.
# Expect: a has met b
srun --exclusive -N1 -n1 -c1 bash -c 'touch a; await test -e b; echo a has met b' >a.log &
srun --exact -n1 bash -c 'touch b; await test -e a; echo b has met a' >b.log &
wait
