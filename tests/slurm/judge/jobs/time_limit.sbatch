#!/bin/bash
#SBATCH --time=0:01
# The limit is rounded up to a minute, and its signal reaches the trap.
# Run: id=$(sbatch --parsable -W job) || echo failed; outcome $id | sed 's/ /\ncode of the trap: /'
# Expect: saved, late: 1
trap 'echo "saved, late: $((SECONDS > 30))"; exit 6' TERM
mkfifo .never
while :; do read -rt 1 <>.never; done
