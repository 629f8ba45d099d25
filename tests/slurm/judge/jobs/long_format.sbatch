#!/bin/bash
#SBATCH -J formatter -c 2 -t 90
# squeue prints the fields that --Format names.
# Expect: formatter           R                   None                |
squeue -j "$SLURM_JOB_ID" -O 'Name,StateCompact,Reason:20|'
squeue -j "$SLURM_JOB_ID" -O 'jobid:|,JobArrayID:|,ArrayJobID:|,ArrayTaskID:.5,State:3,NumCPUs:.6,NumNodes:.6'
squeue -j "$SLURM_JOB_ID" -O UserName,TimeLimit,NodeList,ReasonList,BatchHost
