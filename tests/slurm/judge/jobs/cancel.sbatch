#!/bin/bash
# A cancel reaches the trap, and the job stays in the queue until the trap has ended.
# Run: id=$(sbatch --parsable job); await test -e ready; scancel $id; await test -e trapped
# Run: squeue -h -j $id -o %T; touch go; outcome $id | sed 's/ /\ncode of the trap: /'
# Run: id=$(sbatch --parsable -H job); scancel $id; outcome $id
# Expect: saved
trap 'trap "" TERM; : >trapped; await test -e go; echo saved; exit 5' TERM
mkfifo .never
: >ready
while :; do read -rt 0.2 <>.never; done
