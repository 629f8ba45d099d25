#!/bin/bash
#SBATCH -J inspector -c 2 -t 1-2:03
# A job finds itself in the queue, before and after its start.
# Run: id=$(sbatch --parsable -H job); squeue -j $id -o '%i %t %T %r %R %M %S'
# Run: scontrol release $id; outcome $id
# Expect: JobState=COMPLETED ExitCode=0:0
squeue -j "$SLURM_JOB_ID" -o '%i|%A|%.4t|%10T|%5j|%u|%N|%R|%B|%D|%C|%l'
squeue --me -h -n inspector -o %j
scontrol show hostnames
scontrol show hostname 'n[08-10,3],gpu'
