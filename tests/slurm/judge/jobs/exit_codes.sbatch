#!/bin/sh
# sbatch --wait and scontrol report exit codes and signals.
# Run: for end in 'exit 0' 'exit 127' 'exit 255' 'kill -KILL $$' 'kill -USR1 $$'; do
# Run:   { id=$(sbatch -W --parsable job "$end"); echo $?; outcome $id; } >"$end" &
# Run: done; wait
# Expect: JobState=FAILED ExitCode=0:9
eval "$1"
